# Builds the compliance report and the tables of access, for both the command and the API.
strongroom_library(sr_report
    SOURCES access.c access_rows.c attestation.c audit.c audit_log.c audit_select.c build.c coverage.c encryption.c entries.c actors.c
        erasure.c history.c html.c phrases.c privileges.c region.c render.c requests.c resilience.c retention.c section.c
        source.c statuses.c tls.c
    LINK sr_restore sr_config)
