// SPDX-License-Identifier: Apache-2.0
// The Grafana dashboard. After a change: jsonnet deploy/dashboard.jsonnet >deploy/dashboard.json
local source = { type: 'prometheus', uid: '${datasource}' };
local info = 'strongroom_node_info{cluster="$cluster"}';
local each(expr) = '%s * on (job, instance) group_left (member) %s' % [expr, info];
local full(name) = if std.startsWith(name, 'process_') then name else 'strongroom_' + name;
local gauge(name) = each(full(name));
local rate(name) = each('rate(%s[$__rate_interval])' % full(name));
local p99(name) = 'histogram_quantile(0.99, sum by (member, le) (%s))' % rate(name + '_seconds_bucket');
local ofLeader(name) = 'strongroom_%s and on (job, instance) (%s == 1)' % [name, gauge('is_leader')];

local panel(type, title, unit, target) = {
  type: type,
  title: title,
  datasource: source,
  targets: [target { refId: 'A', datasource: source }],
  fieldConfig: { defaults: { unit: unit }, overrides: [] },
};
local stat(title, unit, expr, below, limit, above) = panel('stat', title, unit, { expr: expr, instant: true }) {
  fieldConfig+: { defaults+: {
    thresholds: { mode: 'absolute', steps: [{ color: below, value: null }, { color: above, value: limit }] },
  } },
};
local plot(title, unit, expr, by='member') = panel('timeseries', title, unit, { expr: expr, legendFormat: '{{%s}}' % by }) {
  fieldConfig+: { defaults+: { min: 0, custom: { fillOpacity: 10 } } },
};

local stats = [
  stat('Leaders', 'none', 'sum(%s)' % gauge('is_leader'), 'red', 1, 'green'),
  stat('Zone failures tolerated', 'none', 'max(%s)' % gauge('cluster_zones_survivable'), 'red', 1, 'green'),
  stat('Alarms', 'none', 'sum(max by (alarm) (%s))' % gauge('cluster_alarms'), 'green', 1, 'red'),
  stat('Since last scheduled backup', 's', 'time() - min(max by (target) (%s))' % ofLeader('backup_last_success_timestamp_seconds{type=~"full|consolidated"}'), 'green', 36000, 'red'),
  stat('Since last restore test', 's', 'time() - min(%s)' % ofLeader('restore_test_last_success_timestamp_seconds'), 'green', 86400, 'red'),
  stat('Days to certificate expiry', 'none', '(min(%s) - time()) / 86400' % gauge('certificate_expiration_timestamp_seconds'), 'red', 0.04, 'green'),
];
local plots = [
  plot('Puts', 'ops', rate('puts_total')),
  plot('Calls by status code', 'ops', 'sum by (code) (%s)' % rate('grpc_calls_total'), 'code'),
  plot('Commit latency, p99', 's', p99('commit_duration')),
  plot('Raft log fsync latency, p99', 's', p99('raft_log_fsync_duration')),
  plot('Peer round-trip time, p99', 's', p99('peer_round_trip')),
  plot('Replication lag, entries', 'short', 'max by (member) (%s)' % ofLeader('member_lag_entries')),
  plot('Leader', 'none', gauge('is_leader')),
  plot('Database size', 'bytes', gauge('db_size_bytes')),
  plot('Free disk space', 'bytes', gauge('disk_free_bytes')),
  plot('Backup lag', 's', 'max by (target) (%s)' % gauge('backup_lag_seconds'), 'target'),
  plot('Standby lag', 's', 'max by (member) (%s)' % ofLeader('standby_lag_seconds')),
  plot('Client connections', 'short', gauge('client_connections')),
  plot('Watchers', 'short', gauge('watchers')),
  plot('Failed logins', 'ops', rate('logins_failed_total')),
  plot('CPU cores', 'short', rate('process_cpu_seconds_total')),
  plot('Resident memory', 'bytes', gauge('process_resident_memory_bytes')),
];
local grid(panels, top, w, h) = std.mapWithIndex(
  function(i, one) one { gridPos: { x: i * w % 24, y: top + std.floor(i * w / 24) * h, w: w, h: h } }, panels
);

{
  uid: 'strongroom',
  title: 'Strongroom',
  schemaVersion: 39,
  refresh: '30s',
  graphTooltip: 1,
  time: { from: 'now-1h', to: 'now' },
  annotations: { list: [] },
  templating: { list: [
    { name: 'datasource', type: 'datasource', query: 'prometheus' },
    { name: 'cluster', type: 'query', datasource: source, refresh: 2, query: 'label_values(strongroom_node_info, cluster)' },
  ] },
  panels: std.mapWithIndex(function(i, one) one { id: i + 1 }, grid(stats, 0, 4, 4) + grid(plots, 4, 8, 7)),
}
