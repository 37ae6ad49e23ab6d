# SPDX-License-Identifier: Apache-2.0
# Runs three zones on one machine, for evaluation: see docs/operations/containers.md.
name: strongroom

x-common: &common
  image: ${STRONGROOM_IMAGE:-localhost/strongroom:0.10.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-node: &node
  <<: *common
  restart: unless-stopped
  stop_grace_period: 1m
  depends_on:
    init: {condition: service_completed_successfully}
  healthcheck:
    test: cd /etc/strongroom/tls && curl -fsS --cacert ca.crt --cert node.crt --key node.key https://localhost:2379/readyz
    interval: 5s
    start_period: 1m

services:
  # Generates keys, certificates, and configurations once. Each node gets only its own.
  # Only that first run permits a bootstrap, so nodes that lose their data form no new cluster.
  init:
    <<: *common
    user: "0"
    cap_add: [CHOWN, DAC_OVERRIDE]
    network_mode: none
    tmpfs: [/tmp]
    volumes:
      - n1-keys:/keys/n1
      - n2-keys:/keys/n2
      - n3-keys:/keys/n3
      - n1-data:/data/n1
      - n2-data:/data/n2
      - n3-data:/data/n3
      - operator:/keys/operator
    command:
      - sh
      - -ec
      - |
        for node in n1 n2 n3; do
          test ! -e /keys/$$node/master.key || exit 0
        done
        strongroom cluster init --name records --out /tmp/new --service localhost \
          --node n1,a,n1 --node n2,b,n2 --node n3,c,n3 >/dev/null
        for node in n1 n2 n3; do
          : >/data/$$node/bootstrap-permission
          chown -R 65532:65532 /data/$$node
        done
        for part in operator n1 n2 n3; do
          cp -R /tmp/new/$$part/* /keys/$$part/
          chown -R 65532:65532 /keys/$$part
        done
        sync -f /data/* /keys/*
  n1:
    <<: *node
    ports: ["127.0.0.1:23791:2379"]
    volumes: [n1-keys:/etc/strongroom:ro, n1-data:/var/lib/strongroom]
  n2:
    <<: *node
    ports: ["127.0.0.1:23792:2379"]
    volumes: [n2-keys:/etc/strongroom:ro, n2-data:/var/lib/strongroom]
  n3:
    <<: *node
    ports: ["127.0.0.1:23793:2379"]
    volumes: [n3-keys:/etc/strongroom:ro, n3-data:/var/lib/strongroom]
  # The CLI, with the administrator's certificate.
  cli:
    <<: *common
    command: [sleep, 3650d]
    depends_on:
      init: {condition: service_completed_successfully}
    volumes: [operator:/etc/operator:ro]
    environment:
      STRONGROOM_ENDPOINTS: n1:2379,n2:2379,n3:2379
      STRONGROOM_CACERT: /etc/operator/ca.crt
      STRONGROOM_CERT: /etc/operator/root.crt
      STRONGROOM_KEY: /etc/operator/root.key

volumes: {n1-keys: {}, n2-keys: {}, n3-keys: {}, n1-data: {}, n2-data: {}, n3-data: {}, operator: {}}
