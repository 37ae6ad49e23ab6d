# Online key rotation.
strongroom_library(sr_rotation
    SOURCES backup_secret.c data_key.c defragment.c key_list.c master_key.c reencrypt.c rotation.c restart_lock.c uses.c
    LINK sr_cluster sr_consensus sr_proposer)
