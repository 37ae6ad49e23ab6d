strongroom_library(sr_policy
    SOURCES backup.c declarations.c diff.c fields.c index_definition.c json_path.c keys.c patterns.c policy.c
        holders.c issuers.c schema.c web_origin.c
    LINK sr_target sr_encryption sr_base sr_proto PkgConfig::jansson)
