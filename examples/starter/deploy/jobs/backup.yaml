# Holds a backup until `kubectl exec` has copied it out. It has the peers' certificate, which a backup needs.
# It must not have their label, which the Service and the budget select.
apiVersion: batch/v1
kind: Job
metadata:
  name: orders-backup
spec:
  template:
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
      containers:
        - name: backup
          image: starter:1
          command:
            - sleep
            - infinity
          workingDir: /backup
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
            - name: backup
              mountPath: /backup
            - name: tls
              mountPath: /etc/orders/tls
              readOnly: true
      volumes:
        # The node needs room for the files of a majority.
        - name: backup
          emptyDir: {}
        - name: tls
          secret:
            secretName: orders-tls
            defaultMode: 0440
