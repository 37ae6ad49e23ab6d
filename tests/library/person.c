/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the library calls that have no command, for tests/cluster/erasure/test_person.py.
 * Usage: api_person erase|query|retain|cancel SUBJECT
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
    } else if (strcmp(argv[1], "retain") == 0) {
        EXPECT(INVALID, retention_set, db, T(argv[2]), "", "a child", NULL);
        EXPECT(OK, retention_set, db, T(argv[2]), "2151-03-14", "a child", NULL);
        struct strongroom_request_id id = last->request_id;
        EXPECT(OK, retention_set, db, T(argv[2]), "2152-03-14", "a correction", NULL);
        EXPECT(OK, retention_set, db, T(argv[2]), "2151-03-14", "a child", WITH(.repeat = &id));
        EXPECT(OK, retention_get, db, T(argv[2]), NULL);
        printf("%s %d\n", last->retain_until, (int)last->number);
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
