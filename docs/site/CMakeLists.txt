# Only docs/build needs this program.
set(limits_header ${PROJECT_SOURCE_DIR}/proto/limits.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${limits_header})
file(STRINGS ${limits_header} limits REGEX "^#define SR_[A-Z0-9_]+ +[^ \"]")
string(REGEX MATCHALL "#define SR_[A-Z0-9_]+" limits "${limits}")
list(TRANSFORM limits REPLACE "#define (.*)" "X(\\1)")
list(JOIN limits "\n" limits)
file(CONFIGURE OUTPUT limits.inc CONTENT "${limits}\n")

add_executable(reference_tables tables.c)
target_include_directories(reference_tables PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(reference_tables PRIVATE sr_config)
