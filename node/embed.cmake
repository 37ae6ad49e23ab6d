# Writes the C file OUTPUT, which defines the array TABLE (base/embedded.h) with the FILES in DIRECTORY.
set(rows "")
foreach(name IN LISTS FILES)
    file(READ "${DIRECTORY}/${name}" bytes HEX)
    file(SIZE "${DIRECTORY}/${name}" size)
    string(REGEX REPLACE "(..)" "0x\\1,\n" bytes "${bytes}")
    string(APPEND rows "{\"${name}\", (const uint8_t[]){${bytes}0}, ${size}},\n")
endforeach()
file(WRITE "${OUTPUT}" "#include \"base/embedded.h\"
extern const struct sr_embedded_file ${TABLE}[];
const struct sr_embedded_file ${TABLE}[] = {${rows}{0}};
")
