strongroom_library(sr_state
    SOURCES access.c access_check.c apply.c audit_apply.c audit_offline.c audit_record.c audit_sign.c
        backup_catalogue.c backup_change.c backup_draft.c
        backup_record.c backup_reseal.c backup_view.c backup_window.c cluster_alarms.c
        cluster_answer.c cluster_change.c cluster_check.c cluster_draft.c cluster_record.c
        compare.c entry.c execute.c feed.c key_ranges.c lease.c lease_access.c lease_read.c open.c
        parts.c range.c range_sort.c response.c revision.c revision_times.c sessions_change.c txn.c txn_path.c
        txn_read.c users_change.c users_lists.c users_record.c
        erasure_change.c erasure_legacy.c erasure_record.c erasure_request.c
        subject_answer.c subject_command.c
    LINK sr_mvcc sr_raftlog sr_proto)
