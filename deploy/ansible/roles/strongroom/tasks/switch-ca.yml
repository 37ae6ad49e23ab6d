# SPDX-License-Identifier: Apache-2.0
# Gives all nodes their new certificates, and then removes the old CA. Each step changes the directory only when the
# previous one is complete on all nodes, so the directory is always safe to deploy (decision 0467).
- ansible.builtin.import_tasks: ca-checks.yml

- name: Require that the nodes trust the new CA
  ansible.builtin.assert:
    that: strongroom_ca in strongroom_trusted
    fail_msg: Run trust-ca.yml first, and update the clients.
    quiet: true

# Once the switch is done, the new CA's directory is outdated by each renewal.
- name: Switch to the new CA
  when: strongroom_ca != strongroom_trusted
  block:
    - ansible.builtin.import_tasks: new-certificates.yml

    - name: Take the node's new key and certificate
      ansible.builtin.copy:
        src: "{{ strongroom_new_ca }}/{{ strongroom_name }}.{{ item }}"
        dest: "{{ strongroom_node_dir }}/tls/node.{{ item }}"
        mode: preserve
        decrypt: false
      loop: [key, crt]
      delegate_to: localhost
      become: false
      diff: false

    - ansible.builtin.import_tasks: tls.yml

    - name: Take the clients' new certificates
      ansible.builtin.copy:
        src: "{{ strongroom_new_ca }}/{{ item.name }}.crt"
        dest: "{{ item.file }}"
        mode: "0644"
      loop: "{{ strongroom_clients }}"
      loop_control:
        label: "{{ item.name }}"
      delegate_to: localhost
      become: false
      run_once: true

    - name: Remove the old CA from the node's directory
      ansible.builtin.copy:
        src: "{{ strongroom_new_ca }}/ca.crt"
        dest: "{{ strongroom_node_dir }}/tls/ca.crt"
        mode: "0644"
      delegate_to: localhost
      become: false

    - ansible.builtin.import_tasks: tls.yml

    - name: Put the new CA into the directory
      delegate_to: localhost
      become: false
      run_once: true
      block:
        # Even if the old key was kept elsewhere, because the guide ends with deleting the new CA's directory.
        - name: Take the new CA's key
          ansible.builtin.copy:
            src: "{{ strongroom_new_ca }}/ca.key"
            dest: "{{ strongroom_dir }}/operator/ca.key"
            mode: "0600"
            decrypt: false
          when: (strongroom_new_ca ~ '/ca.key') is exists
          diff: false
          no_log: true

        - name: Set the old CA's key aside, if the new one is elsewhere
          ansible.builtin.command:
            argv: [mv, --backup=numbered, ca.key, old-ca.key]
            chdir: "{{ strongroom_dir }}/operator"
            removes: ca.key
          when: (strongroom_new_ca ~ '/ca.key') is not exists

        - name: Remove the old CA from operator/ca.crt
          ansible.builtin.copy:
            src: "{{ strongroom_new_ca }}/ca.crt"
            dest: "{{ strongroom_dir }}/operator/ca.crt"
            mode: "0644"
