strongroom_library(sr_audit
    SOURCES block.c describe.c export.c keys.c proof.c verify.c
    LINK sr_keys sr_proto)
