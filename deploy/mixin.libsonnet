// SPDX-License-Identifier: Apache-2.0
// The alerts and the dashboard as a Prometheus mixin: docs/operations/monitoring.md.
{
  // The base URL of your copy of this repository. It is prepended to each runbook_url.
  _config+:: { strongroomDocsUrl: '' },

  local linked(rule) =
    if 'alert' in rule
    then rule { annotations+: { runbook_url: $._config.strongroomDocsUrl + super.runbook_url } }
    else rule,
  // Recording rules stay in the groups of the alerts that need them, which are evaluated in order.
  prometheusAlerts+:: {
    groups+: [
      group { rules: std.map(linked, group.rules) }
      for group in std.parseYaml(importstr 'alerts.yaml').groups
    ],
  },
  grafanaDashboards+:: { 'strongroom.json': import 'dashboard.jsonnet' },
}
