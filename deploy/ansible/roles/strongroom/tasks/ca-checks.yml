# SPDX-License-Identifier: Apache-2.0
# A member that missed a step of the change would be cut off by the next one.
- ansible.builtin.import_tasks: inspect.yml
- ansible.builtin.import_tasks: health.yml

- name: Require all members
  ansible.builtin.assert:
    that: members | sort == strongroom_machines | map(attribute='name') | sort
    fail_msg: "The play must have exactly these members, so do not use --limit: {{ members | join(', ') }}"
    quiet: true
  vars:
    members: "{{ (strongroom_status.stdout | from_json).members | map(attribute='name') | list }}"

- name: Require the TLS settings of `cluster init`
  ansible.builtin.assert:
    that:
      - strongroom_node_config.client.tls == strongroom_node_config.peer.tls
      - strongroom_node_config.peer.tls.ca == '/etc/strongroom/tls/ca.crt'
      - strongroom_gets_certificate and 'tls/ca.crt' not in strongroom_unmanaged_files
      - strongroom_node_config.peer.tls.crl is not defined
      - (strongroom_dir ~ '/operator/ca.crl') is not exists
    fail_msg: >-
      With a revocation list, separate CAs, or an agent that renews the certificates, follow the manual steps of
      docs/operations/change-ca.md.
    quiet: true

# An old copy of the directory must be rejected before it is changed.
- ansible.builtin.import_tasks: compare.yml
  vars:
    files: "{{ strongroom_tls_files }}"

# Any other CA under a root could issue the certificates of members. The file is also copied to all clients, so it must
# not have a private key.
- name: Require exactly one certificate of the new CA
  ansible.builtin.assert:
    that: lookup('file', strongroom_new_ca ~ '/ca.crt') | regex_findall('-----BEGIN (.*?)-----') == ['CERTIFICATE']
    fail_msg: "{{ strongroom_new_ca }}/ca.crt must have only the certificate of the CA that signs, without its root or its key."
    quiet: true

- name: Read both CAs
  ansible.builtin.set_fact:
    strongroom_trusted: "{{ lookup('file', strongroom_dir ~ '/operator/ca.crt') }}"
    strongroom_ca: "{{ lookup('file', strongroom_new_ca ~ '/ca.crt') }}"

# The playbooks overwrite the node's file, which would cut off the clients of any further CA in it, or add a root
# that operator/ca.crt has only for clients. During the switch, the node drops the old CA first.
- name: Require that the node trusts the CAs of operator/ca.crt
  vars:
    pem: '(?s)-----BEGIN.*?-----END'
    old: "{{ strongroom_trusted | regex_replace('\\s') | regex_findall(pem) }}"
    known: "{{ (strongroom_trusted ~ strongroom_ca) | regex_replace('\\s') | regex_findall(pem) }}"
    found: "{{ lookup('file', strongroom_node_dir ~ '/tls/ca.crt') | regex_replace('\\s') | regex_findall(pem) }}"
  ansible.builtin.assert:
    that:
      - found is subset(known)
      - strongroom_ca in strongroom_trusted or old is subset(found)
    fail_msg: >-
      {{ strongroom_node_dir }}/tls/ca.crt and operator/ca.crt have different CAs. If that is intended, follow the manual
      steps of docs/operations/change-ca.md.
    quiet: true

- name: List the certificates in the directory
  ansible.builtin.command:
    argv: [strongroom, cert, list, --json, --dir, "{{ strongroom_dir }}/operator"]
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false
  register: strongroom_list
  changed_when: false

- name: Note the clients
  ansible.builtin.set_fact:
    strongroom_clients: "{{ strongroom_list.stdout_lines | map('from_json') | selectattr('kind', '==', 'client') | list }}"
