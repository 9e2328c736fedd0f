// A library for LD_PRELOAD, which gives a process the name server and the faults of its scenario.
// All paths are relative to the scenario's directory.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(function) ((__typeof__(&function))dlsym(RTLD_NEXT, #function))

enum { HEALTH_PORT = 4001, MAX_PATH_BYTES = 512 };

// Returns whether the file $POD.`fault` exists.
static int has_fault(const char *fault) {
    char path[MAX_PATH_BYTES];
    snprintf(path, sizeof path, "%s.%s", getenv("POD") ?: "", fault);
    return access(path, F_OK) == 0;
}

// Resolves `host` to the target of the link dns/`host`.
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found) {
    char path[MAX_PATH_BYTES];
    char address[INET_ADDRSTRLEN + 1] = {0};
    snprintf(path, sizeof path, "dns/%s", host);
    if (readlink(path, address, INET_ADDRSTRLEN) < 0) {
        return EAI_NONAME;
    }
    return NEXT(getaddrinfo)(address, port, hints, found);
}

int fdatasync(int file) {
    while (has_fault("stalled")) {
        usleep(10000);
    }
    return NEXT(fdatasync)(file);
}

// The kubelet still reaches a pod that is cut off.
static int is_cut_off(int socket) {
    struct sockaddr_in own = {0};
    socklen_t size = sizeof own;
    if (!has_fault("cut-off") || getsockname(socket, (struct sockaddr *)&own, &size) < 0) {
        return 0;
    }

    errno = ENETUNREACH;
    return own.sin_family == AF_INET && ntohs(own.sin_port) != HEALTH_PORT;
}

ssize_t writev(int socket, const struct iovec *buffers, int count) {
    return is_cut_off(socket) ? -1 : NEXT(writev)(socket, buffers, count);
}

ssize_t sendmsg(int socket, const struct msghdr *message, int flags) {
    return is_cut_off(socket) ? -1 : NEXT(sendmsg)(socket, message, flags);
}

ssize_t send(int socket, const void *bytes, size_t count, int flags) {
    return is_cut_off(socket) ? -1 : NEXT(send)(socket, bytes, count, flags);
}
