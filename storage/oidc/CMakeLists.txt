# The formats and protocols of identity providers, for nodes and for the command. Apply never uses them.
strongroom_library(sr_oidc
    SOURCES claim_values.c claims.c encoding.c key_set.c provider.c token.c
    LINK sr_policy PkgConfig::cjose PkgConfig::libcurl)
