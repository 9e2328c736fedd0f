# A client in the peers' namespace. It must not have their label, which the Service and the budget select.
apiVersion: batch/v1
kind: Job
metadata:
  name: orders-client
spec:
  template:
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: client
          image: starter:1
          args:
            - read
          envFrom:
            - configMapRef:
                name: orders
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: STARTER_CLUSTER
              value: orders.$(NAMESPACE)
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: tls
              mountPath: /etc/orders/tls
              readOnly: true
      volumes:
        - name: tls
          secret:
            secretName: orders-client-tls
            defaultMode: 0440
