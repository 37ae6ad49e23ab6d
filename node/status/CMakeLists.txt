# Builds the statuses that both the API and the admin port report.
strongroom_library(sr_status
    SOURCES backups.c members.c
    LINK sr_cluster)
