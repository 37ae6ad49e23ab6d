/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints one page of the change feed, for tests/clients/test_change_feed.py. It reads the position
 * from standard input, and prints the next one after an empty line.
 * Usage: api_changes KEYS AFTER_REVISION LIMIT
 */
#include "support.h"

#define BYTES(bytes) (int)(bytes).size, (bytes).data

static void print_page(const struct strongroom_feed_page *page)
{
    printf("%d %d %lld\n", last->more, page->is_retained, (long long)page->complete_revision);
    for (size_t i = 0; i < page->change_count; i++) {
        const struct strongroom_feed_change *change = &page->changes[i];
        struct strongroom_bytes value =
            change->version != NULL ? change->version->record.value : T("");
        printf("%d,%lld,%.*s,%.*s,%.*s,%lld\n", (int)change->type, (long long)change->revision,
               BYTES(change->key), BYTES(change->subject), BYTES(value),
               (long long)change->before_revision);
    }
    putchar('\n');
    assert_int_equal(fwrite(page->position.data, page->position.size, 1, stdout), 1);
}

int main(int argc, char **argv)
{
    char input[1024];
    const struct strongroom_bytes position = {input, fread(input, 1, sizeof(input), stdin)};
    assert_int_equal(argc, 4);
    db = open_with((struct strongroom_config){0});
    EXPECT(INVALID, changes, db, T(NULL), position, NULL);
    EXPECT(INVALID, changes, db, ((struct strongroom_bytes){"*/\0a", 4}), T(""), NULL);
    strongroom_result_free(last);
    const struct strongroom_options options = {.revision = strtoll(argv[2], NULL, 10),
                                               .limit = strtoll(argv[3], NULL, 10)};
    if (strongroom_changes(db, T(argv[1]), position, &options, &last) == STRONGROOM_OK) {
        print_page(last->feed);
    } else {
        printf("%s", strongroom_code_name(last->code));
    }
    return close_db(NULL);
}
