# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: strongroom
description: A replicated, encrypted store with the v3 API of etcd
version: 0.10.0
appVersion: 0.10.0
