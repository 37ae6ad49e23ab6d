# SPDX-License-Identifier: Apache-2.0
# Makes the nodes trust both CAs, and issues those certificates that the new CA's directory lacks. Without the CA's key,
# it writes signing requests instead. operator/ca.crt changes last, so it shows switch-ca.yml that the nodes trust both
# CAs (decision 0467).
- ansible.builtin.import_tasks: ca-checks.yml

# As in `cluster init --csr`. Without rules, the peer port would accept every certificate of a company's CA.
- name: Require the members' names, if the CA's key is elsewhere
  ansible.builtin.assert:
    that: strongroom_node_config.peer.certificate_names | default([]) | length > 0
    fail_msg: First set peer.certificate_names, as in "Move an existing cluster" of docs/operations/company-ca.md.
    quiet: true
  when: strongroom_ca not in strongroom_trusted and (strongroom_new_ca ~ '/ca.key') is not exists

- name: Prepare the new certificates
  when: strongroom_ca != strongroom_trusted
  delegate_to: localhost
  become: false
  vars:
    has_key: "{{ (strongroom_new_ca ~ '/ca.key') is exists }}"
  block:
    # The rules give the node its full name, if its certificate still has the bare one.
    - name: Issue or request the node's certificate
      ansible.builtin.command:
        argv: >-
          {{ ['strongroom', 'cert', 'create-node', strongroom_name, '--dir', strongroom_new_ca,
              '--names-from', strongroom_node_dir ~ '/tls/node.crt'] + ([] if has_key else ['--csr'])
             + ['--certificate-name'] | product(strongroom_node_config.peer.certificate_names | default([])) | map('list') | flatten }}
        creates: "{{ strongroom_new_ca }}/{{ strongroom_name }}.{{ 'crt' if has_key else 'csr' }}"
      when: (strongroom_new_ca ~ '/' ~ strongroom_name ~ '.crt') is not exists

    - name: Issue the clients' certificates, for the keys that they have
      ansible.builtin.command:
        argv: [strongroom, cert, create-client, "{{ item.name }}", --dir, "{{ strongroom_new_ca }}",
               --public-key, "{{ item.file }}"]
        creates: "{{ strongroom_new_ca }}/{{ item.name }}.crt"
      loop: "{{ strongroom_clients }}"
      loop_control:
        label: "{{ item.name }}"
      when: has_key
      run_once: true

    # Only the holder of a key can write a request for it. If the key were missing, the command would create another.
    - name: Request the certificates of the clients whose keys are here
      ansible.builtin.shell:
        cmd: >-
          strongroom cert create-client {{ item.name | quote }} --dir . --csr &&
          mv {{ item.name | quote }}.csr {{ strongroom_new_ca | quote }}
        chdir: "{{ strongroom_dir }}/operator"
        creates: "{{ strongroom_new_ca }}/{{ item.name }}.csr"
      loop: "{{ strongroom_clients }}"
      loop_control:
        label: "{{ item.name }}"
      when:
        - not has_key and (strongroom_new_ca ~ '/' ~ item.name ~ '.crt') is not exists
        - (strongroom_dir ~ '/operator/' ~ item.name ~ '.key') is exists
      run_once: true

- name: Trust both CAs
  when: strongroom_ca not in strongroom_trusted
  block:
    - name: Add the new CA to the node's directory
      ansible.builtin.copy:
        content: "{{ strongroom_trusted }}\n{{ strongroom_ca }}\n"
        dest: "{{ strongroom_node_dir }}/tls/ca.crt"
        mode: "0644"
      delegate_to: localhost
      become: false

    - ansible.builtin.import_tasks: tls.yml

    - name: Add the new CA to operator/ca.crt
      ansible.builtin.copy:
        content: "{{ strongroom_trusted }}\n{{ strongroom_ca }}\n"
        dest: "{{ strongroom_dir }}/operator/ca.crt"
        mode: "0644"
      delegate_to: localhost
      become: false
      run_once: true
