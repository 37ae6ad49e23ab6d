# SPDX-License-Identifier: Apache-2.0
# The unit makes all other directories read-only.
- name: Let the service write to directory targets
  vars:
    paths: >-
      {{ lookup('file', strongroom_node_dir ~ '/policy.yaml') | from_yaml | to_json
         | regex_findall('url": "file://(/[^"]*)') }}
  when: paths | length > 0
  block:
    - name: Create the directory for drop-in files
      ansible.builtin.file:
        path: /etc/systemd/system/strongroom.service.d
        state: directory
        mode: "0755"

    - name: Write the drop-in file for backups
      ansible.builtin.copy:
        content: |
          [Service]
          {% for path in paths %}
          ReadWritePaths="-{{ path | replace('%', '%%') }}"
          {% endfor %}
        dest: /etc/systemd/system/strongroom.service.d/backup.conf
        mode: "0644"
