# The schema is libcyaml's; the line numbers in errors come from the parser below it.
pkg_check_modules(libyaml REQUIRED IMPORTED_TARGET yaml-0.1)
strongroom_library(sr_config
    SOURCES parse_error.c config.c erasure.c merge.c numbers.c backup.c redact.c schema.c source.c validate.c
    LINK sr_encryption sr_base sr_proto sr_target PkgConfig::libcyaml PkgConfig::libyaml PkgConfig::openssl)
