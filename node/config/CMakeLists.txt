# It is global, because the simulator of takeovers links the same libraries as the command.
pkg_check_modules(libyaml REQUIRED IMPORTED_TARGET GLOBAL yaml-0.1)
strongroom_library(sr_config
    SOURCES backup.c config.c merge.c redact.c schema.c source.c validate.c
    LINK sr_oidc sr_policy sr_encryption sr_base sr_proto sr_target PkgConfig::libyaml PkgConfig::openssl)
