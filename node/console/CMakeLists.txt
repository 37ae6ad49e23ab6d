strongroom_library(sr_console SOURCES site.c LINK sr_config sr_rpc)

set(web ${CMAKE_CURRENT_SOURCE_DIR}/web)
# site.c has the content type of each of these extensions.
file(GLOB_RECURSE files RELATIVE ${web} CONFIGURE_DEPENDS web/*.html web/*.js web/*.css web/*.svg)
strongroom_embed(sr_console sr_console_files ${web} ${files})
