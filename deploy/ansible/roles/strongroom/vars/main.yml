# SPDX-License-Identifier: Apache-2.0
# Values that the package or the layout of the directory determines.
strongroom_config: /etc/strongroom/strongroom.yaml
strongroom_node_dir: "{{ strongroom_dir }}/{{ strongroom_name }}"
strongroom_node_config: "{{ lookup('file', strongroom_node_dir ~ '/strongroom.yaml') | from_yaml }}"
# The files of the node's directory that are deployed, as paths relative to it. Only an installation copies others.
strongroom_tls_files: >-
  {{ query('fileglob', strongroom_node_dir ~ '/tls/*.cr[tl]', strongroom_node_dir ~ '/tls/*.key')
     | map('basename') | map('regex_replace', '^', 'tls/') | list }}
strongroom_all_files: >-
  {{ strongroom_tls_files + ['strongroom.yaml', 'policy.yaml']
     + query('fileglob', strongroom_node_dir ~ '/*.credentials') | map('basename') | list }}
strongroom_record: "{{ strongroom_node_dir }}/deployed"
# Whether the node's certificate comes from the directory, and not from an agent on its machine.
strongroom_gets_certificate: >-
  {{ strongroom_node_config.peer.tls.certificate == '/etc/strongroom/tls/node.crt'
     and 'tls/node.crt' not in strongroom_unmanaged_files }}
# The file on the restored node that shows which restore its data is from, and its content.
strongroom_restore_marker: /etc/strongroom/restored
strongroom_restore_request: "{{ ([strongroom_restore_from, strongroom_signed_by] + strongroom_restore_options) | join(' ') }}"
strongroom_client:
  STRONGROOM_ENDPOINTS: "{{ strongroom_endpoints }}"
  STRONGROOM_CACERT: "{{ strongroom_dir }}/operator/ca.crt"
  STRONGROOM_CERT: "{{ strongroom_admin_cert }}"
  STRONGROOM_KEY: "{{ strongroom_admin_key }}"
# What inspect.yml has found on the hosts of this play.
strongroom_machines: "{{ ansible_play_hosts_all | map('extract', hostvars, 'strongroom_machine') | list }}"
# Whether the play has all hosts, which is not so with --limit.
strongroom_is_complete: "{{ ansible_play_hosts_all | sort == groups.strongroom | sort }}"
