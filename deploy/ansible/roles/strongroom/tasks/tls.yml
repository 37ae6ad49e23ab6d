# SPDX-License-Identifier: Apache-2.0
# Deploys only the node's directory `tls`, and reloads the node.
- ansible.builtin.import_tasks: compare.yml
  vars:
    files: "{{ strongroom_tls_files }}"
- ansible.builtin.import_tasks: deploy.yml
- ansible.builtin.import_tasks: reload.yml
