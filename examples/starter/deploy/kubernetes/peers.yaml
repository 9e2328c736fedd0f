# The settings of peers and clients alike.
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders
data:
  # The founders, from which a process learns the members. Only `starter members` changes those.
  STARTER_PEERS: 1=orders-1.orders:4000,2=orders-2.orders:4000,3=orders-3.orders:4000
  # A peer does not start without this.
  STARTER_TLS: /etc/orders/tls
---
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  # Each name must lead to one peer, and never to a load balancer.
  clusterIP: None
  # Peers and operators must reach a peer before it can be ready.
  publishNotReadyAddresses: true
  selector:
    app: orders
  ports:
    - name: grpc
      port: 4000
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
spec:
  serviceName: orders
  # Scaling does not change the members.
  replicas: 3
  ordinals:
    start: 1
  # `init` needs all peers, and one broken pod must not keep another from being recreated.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: orders
  template:
    metadata:
      labels:
        app: orders
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        # Two members on one node would fail together. Other pods do not count, or they could take a member's node.
        # When you add a member, extend both minDomains and the list of values.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector: &members
            matchLabels:
              app: orders
            matchExpressions:
              - key: apps.kubernetes.io/pod-index
                operator: In
                values: ["1", "2", "3"]
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: *members
      containers:
        - name: peer
          image: starter:1
          args:
            - serve
            # The id comes from the list, so all pods share these arguments.
            - --host=$(POD)
            - --dir=/var/lib/orders
            # On an IPv6-only network, write [::] instead of each 0.0.0.0.
            - --listen=0.0.0.0:4000
            - --health=0.0.0.0:4001
            - --metrics=0.0.0.0:9100
          envFrom:
            - configMapRef:
                name: orders
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # A copy in another namespace is another cluster, even if it gets this one's addresses.
            - name: STARTER_CLUSTER
              value: orders.$(NAMESPACE)
          ports:
            - name: grpc
              containerPort: 4000
            - name: metrics
              containerPort: 9100
          # A peer is ready only in the view and after its check, so a wrong volume or cluster name stops a rollout at the first pod.
          # So does a wrong port, because another member must reach it too.
          readinessProbe:
            grpc:
              port: 4001
            # DNS can hide a new address for 30 s, and clients need 7 s more. Drains would ignore minReadySeconds.
            initialDelaySeconds: 40
            periodSeconds: 5
          resources:
            requests:
              cpu: 100m
              # Twice the memory budget of a peer's server. Add the size of your state. Each connection can also hold 2 MiB and
              # two messages, so this is too little for a limit.
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: state
              mountPath: /var/lib/orders
            # The peer reloads a renewed certificate. With subPath, it would never see one.
            - name: tls
              mountPath: /etc/orders/tls
              readOnly: true
      volumes:
        - name: tls
          secret:
            secretName: orders-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 1Gi
---
# A drain evicts a peer only while both others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: orders
