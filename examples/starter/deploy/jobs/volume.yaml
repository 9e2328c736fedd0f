# Holds the volume of one stopped peer, for a backup or a restore with `kubectl exec`. Replace ORDINAL with
# the number of the peer's pod. Each volume needs its own Job, because no node may be able to attach two.
apiVersion: batch/v1
kind: Job
metadata:
  name: orders-volume-ORDINAL
  labels:
    app: orders-volume
spec:
  template:
    metadata:
      labels:
        app: orders-volume
    spec:
      restartPolicy: OnFailure
      # `sleep` ignores SIGTERM as a container's first process.
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      # Two pods on one node can share a volume. This keeps the Job from starting beside a peer, and the reverse.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: orders
      containers:
        - name: volume
          image: starter:1
          command:
            - sleep
            - infinity
          workingDir: /var/lib/orders
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: state
              mountPath: /var/lib/orders
      volumes:
        - name: state
          persistentVolumeClaim:
            claimName: state-orders-ORDINAL
