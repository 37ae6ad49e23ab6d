strongroom_library(sr_audit
    SOURCES block.c describe.c export.c key_list.c checkpoint.c verify.c
    LINK sr_encryption sr_proto)
