package tests

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

// mixedReplicas starts a Rust replica and two Go replicas.
func mixedReplicas(t *testing.T) []*server {
	return []*server{
		serve(t, "storage", "serve", "--addr", anyPort),
		serve(t, goReplica, "-addr", anyPort),
		serve(t, goReplica, "-addr", anyPort),
	}
}

// rustClient runs a command of the storage example's prompt.
func rustClient(t *testing.T, replicas []*server, command string) outcome {
	args := []string{"client", "--transport", "grpc", "--timeout", "20000"}
	for _, replica := range replicas {
		args = append(args, "--addrs", replica.address)
	}
	return run(t, command, "storage", args...)
}

func callGoClient(t *testing.T, replica *server, args ...string) outcome {
	flags := []string{"-addr", replica.address, "-timeout", "20s"}
	return run(t, "", goClient, append(flags, args...)...)
}

func TestMixedQuorumSurvivesOneStoppedReplica(t *testing.T) {
	for stopped, language := range []string{"Rust", "Go"} {
		t.Run(language, func(t *testing.T) {
			replicas := mixedReplicas(t)
			rustClient(t, replicas, "qc write greeting first").expectSuccess(t, "")

			replicas[stopped].kill()
			rustClient(t, replicas, "qc read greeting").expectSuccess(t, "first")
			rustClient(t, replicas, "qc write greeting second").expectSuccess(t, "")
			rustClient(t, replicas, "qc cread greeting").expectSuccess(t, "second")

			// Of the two remaining replicas, only one has this newer value.
			callGoClient(t, replicas[2], "write", "greeting", "third").expectSuccess(t, "written")
			rustClient(t, replicas, "qc read greeting").expectSuccess(t, "third")

			replicas[2].kill()
			rustClient(t, replicas, "qc read greeting").expectFailure(t, replicas[2].address)
		})
	}
}

func TestOneWayCallsReachBothLanguages(t *testing.T) {
	replicas := mixedReplicas(t)
	rustClient(t, replicas, "mcast all hello\nucast 2 one hi").expectSuccess(t, "")

	for _, replica := range replicas {
		callGoClient(t, replica, "read", "all").expectSuccess(t, "hello")
	}
	callGoClient(t, replicas[1], "read", "one").expectSuccess(t, "hi")
	callGoClient(t, replicas[2], "read", "one").expectFailure(t, "no value")
}

func TestGoClientReadsAQuorumThroughARustMember(t *testing.T) {
	var peers []string
	for index, address := range freeAddresses(t, 3) {
		peers = append(peers, fmt.Sprintf("%d=%s", index+1, address))
	}
	peerList := strings.Join(peers, ",")

	// Member 3 stays down. Member 2 starts last, so its first dial of member 1 succeeds.
	first := serve(t, "storage", "serve", "--id", "1", "--peers", peerList, "--cluster", "test")
	second := serve(t, "storage", "serve", "--id", "2", "--peers", peerList, "--cluster", "test")

	callGoClient(t, first, "write", "greeting", "stray").expectFailure(t, "gorums-cluster")
	callGoClient(t, first, "-cluster=test", "write", "greeting", "hello").expectSuccess(t, "written")
	callGoClient(t, second, "-cluster=test", "read", "greeting").expectFailure(t, "no value")
	callGoClient(t, second, "-cluster=test", "nread", "greeting").expectSuccess(t, "hello")

	first.kill()
	callGoClient(t, second, "-cluster=test", "nread", "greeting").expectFailure(t, "code = Unavailable")
}

// freeAddresses returns distinct addresses on which no process listens.
func freeAddresses(t *testing.T, count int) []string {
	var addresses []string
	for range count {
		listener, err := net.Listen("tcp", anyPort)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses
}
