# SPDX-License-Identifier: Apache-2.0
# An issuer for certManager.issuerRef. Do not share it: its certificates grant access to the cluster.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: records-ca
  namespace: strongroom
spec:
  ca: {secretName: records-ca}
---
# An application's certificate. The common name is the user name.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: billing
  namespace: strongroom
spec:
  secretName: billing-tls
  issuerRef: {name: records-ca}
  commonName: billing
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
