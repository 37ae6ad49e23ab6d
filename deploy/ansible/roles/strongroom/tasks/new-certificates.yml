# SPDX-License-Identifier: Apache-2.0
# Checks the certificates in the new CA's directory, which may have been issued elsewhere, before any replaces an old
# one. The policy may bind a client's name to its key, so a certificate for another key would lock that client out.
- name: Check the new certificates
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false
  block:
    - name: List the new certificates
      ansible.builtin.command:
        argv: [strongroom, cert, list, --json, --dir, "{{ strongroom_new_ca }}"]
      register: strongroom_new
      changed_when: false

    - name: Require a valid certificate for each node and client
      vars:
        names: "{{ strongroom_machines | map(attribute='name') | list + strongroom_clients | map(attribute='name') | list }}"
        valid: >-
          {{ strongroom_new.stdout_lines | map('from_json') | selectattr('state', 'in', ['valid', 'due'])
             | map(attribute='file') | map('basename') | list }}
        lacking: "{{ names | map('regex_replace', '$', '.crt') | reject('in', valid) | list }}"
      ansible.builtin.assert:
        that: lacking | length == 0
        fail_msg: "In {{ strongroom_new_ca }}, these are missing, expired, or from another CA: {{ lacking | join(', ') }}"
        quiet: true

    # A client's identity is its common name, to which a company's CA may append its domain.
    - name: Require that the clients keep their names
      vars:
        new: "{{ strongroom_new.stdout_lines | map('from_json') | list }}"
        files: "{{ new | selectattr('name', '==', item.name) | map(attribute='file') | map('basename') | list }}"
      ansible.builtin.assert:
        that: item.name ~ '.crt' in files
        fail_msg: The new certificate of {{ item.name }} has another common name.
        quiet: true
      loop: "{{ strongroom_clients }}"
      loop_control:
        label: "{{ item.name }}"

    - name: Require that the clients keep their keys
      ansible.builtin.shell:
        cmd: |
          set -e; name={{ item.name | quote }}
          old=$(strongroom cert binding "$name" {{ item.file | quote }})
          new=$(strongroom cert binding "$name" {{ strongroom_new_ca | quote }}/"$name.crt")
          test "$old" = "$new" || { echo "The new certificate of $name is for another key." >&2; exit 1; }
      loop: "{{ strongroom_clients }}"
      loop_control:
        label: "{{ item.name }}"
      changed_when: false
