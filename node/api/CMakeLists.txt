# The caller links rpc and consensus, so that tests can replace them.
strongroom_library(sr_api
    SOURCES services.c
        core/admission.c core/dispatch.c core/generation.c core/loop.c core/pending.c
        core/read_threads.c core/propose.c core/read.c core/request_id.c core/response.c
        core/query.c core/slow_log.c core/timing.c
        core/pacing.c core/share_checks.c core/streams.c core/subject_reads.c core/subrequest.c core/worker.c
        audit/audit.c audit/denials.c audit/event.c audit/moved.c audit/read.c audit/response.c audit/service.c
        auth/access.c auth/auth.c auth/console.c auth/login.c auth/password_rules.c
        auth/identities.c auth/passwords.c auth/restrictions.c auth/sessions.c auth/token_cache.c auth/tokens.c
        backup/backup.c
        blob/blob.c blob/http.c
        cluster/admin.c cluster/member_changes.c cluster/members.c cluster/members_view.c
        cluster/switchover.c
        encryption/placement.c encryption/rotation.c
        erasure/erasure.c erasure/pages.c
        failover/failover.c
        history/history.c
        index/index.c
        kv/kv.c kv/mistakes.c kv/range_stream.c
        lease/keepalive.c lease/lease.c
        lock/lock.c lock/queue.c
        maintenance/etcd_snapshot.c maintenance/hash.c maintenance/health.c maintenance/maintenance.c
        maintenance/node.c
        policy/describe_access.c policy/policy.c policy/retention.c
        review/batches.c review/builder.c review/peer_query.c review/source.c
        review/count_audit.c review/describe_erasure.c review/describe_subject.c review/list_access.c
        review/list_pending.c review/pending_effects.c review/pending_eligibility.c
        review/report.c review/review.c review/search_audit.c
        subject/subject.c
        watch/interval_tree.c watch/watch.c watch/watch_catch_up.c watch/watch_group.c watch/watch_history.c watch/watch_index.c
        watch/watch_live.c watch/watcher.c
    LINK sr_archive sr_backup_policy sr_cluster sr_status sr_etcd sr_failover sr_moved_entries sr_report PkgConfig::libargon2 PkgConfig::libcrypt)
