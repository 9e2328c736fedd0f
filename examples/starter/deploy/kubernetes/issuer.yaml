# The CA of this deployment. The peers accept every certificate that leads to their ca.crt, and cert-manager
# writes the root there. So this CA is a root: with an intermediate, all of its root's clients could write.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: orders-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orders-root
spec:
  secretName: orders-root
  commonName: orders-root
  isCA: true
  # Ten years.
  duration: 87600h
  # Pods get their renewals at different times, and would refuse each other if the key changed.
  privateKey:
    rotationPolicy: Never
  issuerRef:
    name: orders-self-signed
---
# Use this only for the peers and their clients.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: orders-ca
spec:
  ca:
    secretName: orders-root
