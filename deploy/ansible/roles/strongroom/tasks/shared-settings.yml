# SPDX-License-Identifier: Apache-2.0
# `member add` writes the configuration of a new installation. Without the settings that were added to the other members
# since, the node would accept revoked certificates, or reject all connections from the load balancer. Values such as
# paths can differ between nodes, so the operator must copy them.
- name: Require the settings that all other members have
  vars:
    joined: "{{ (strongroom_list.stdout | from_json).members | selectattr('started') | map(attribute='name') | list }}"
    lacking: >-
      {%- macro paths(section, prefix) -%}
        {%- for key, value in section.items() -%}
          {{ paths(value, prefix ~ key ~ '.') if value is mapping else prefix ~ key ~ ' ' }}
        {%- endfor -%}
      {%- endmacro -%}
      {%- set others = [] -%}
      {%- for name in joined if name != strongroom_name -%}
        {%- for file in query('fileglob', strongroom_dir ~ '/' ~ name ~ '/strongroom.yaml') -%}
          {%- set _ = others.append(paths(lookup('file', file) | from_yaml, '').split()) -%}
        {%- endfor -%}
      {%- endfor -%}
      {%- set own = paths(strongroom_node_config, '').split() + strongroom_omitted_settings -%}
      {%- for path in others | first | default([]) if path not in own and others | reject('contains', path) | list == [] -%}
        {{ path ~ ' ' }}
      {%- endfor -%}
  ansible.builtin.assert:
    that: lacking | default('', true) | trim == ''
    fail_msg: >-
      All other members have these settings: {{ lacking | default('', true) | trim }}. Copy them to {{ strongroom_node_dir }}/strongroom.yaml, with
      the files that they name, or list them in strongroom_omitted_settings. Then run this playbook again.
    quiet: true
