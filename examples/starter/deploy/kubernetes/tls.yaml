# All pods of a StatefulSet mount the same Secret, so the peers can pose as each other. Clients cannot.
# The peers' certificate also lets `kubectl exec` change the members.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orders
spec:
  secretName: orders-tls
  # Each name proves the id that the list gives it. A wildcard proves none.
  dnsNames:
    - orders-1.orders
    - orders-2.orders
    - orders-3.orders
  usages:
    - digital signature
    - server auth
    - client auth
  issuerRef:
    name: orders-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orders-client
spec:
  secretName: orders-client-tls
  commonName: client
  usages:
    - digital signature
    - client auth
  issuerRef:
    name: orders-ca
