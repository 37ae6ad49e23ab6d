/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the library calls that have no command, for tests/cluster/erasure/test_person.py.
 * Usage: api_person erase|query|cancel SUBJECT
 */
#include "support.h"

int main(int argc, char **argv)
{
    static const char *const states[] = {"none", "hidden", "destroying", "complete"};
    assert_true(argc >= 3);
    db = open_with((struct strongroom_config){0});
    if (strcmp(argv[1], "erase") == 0) {
        EXPECT(OK, erase, db, T(argv[2]), "article 17", NULL);
    } else if (strcmp(argv[1], "query") == 0) {
        EXPECT(OK, erase_query, db, T(argv[2]), NULL);
    } else {
        EXPECT(OK, erase_cancel, db, T(argv[2]), "mistake", NULL);
        struct strongroom_request_id id = last->request_id;
        EXPECT(REJECTED, erase_cancel, db, T(argv[2]), "mistake", NULL);
        EXPECT(OK, erase_cancel, db, T(argv[2]), "mistake", WITH(.repeat = &id));
    }
    if (last->erasure != NULL) {
        printf("%s %d\n", states[last->erasure->state], (int)last->erasure->records);
    }
    return close_db(NULL);
}
