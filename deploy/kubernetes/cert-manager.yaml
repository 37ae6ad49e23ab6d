# SPDX-License-Identifier: Apache-2.0
# An issuer for certManager.issuerRef. Share it with nothing else: its certificates open the cluster.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: records-ca
  namespace: strongroom
spec:
  ca: {secretName: records-ca}
---
# For an application. The common name is its user.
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
