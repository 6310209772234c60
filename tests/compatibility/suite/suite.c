// A suite with the command line of `go test -c`, so that it needs only a C compiler. Its producer retries without idempotence.
#include <stdio.h>

// The relay has the functions that write and send a request.
#define main relay_main
#include "../relay/relay.c"
#undef main

// Positions in a response to Produce 3 for one partition of `orders`.
enum { ERROR_AT = 24, BASE_OFFSET_AT = 26 };

// A record batch with the value "order".
static const char ORDER[] =
    "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x3d\xff\xff\xff\xff\x02\x60\xe0\x8b\xf1\x00\x00\x00\x00"
    "\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"
    "\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x01\x16\x00\x00\x00\x01\x0a\x6f\x72\x64\x65\x72\x00";

static const char *test_nothing(void) { return NULL; }

static const char *test_order(void) {
    for (;; usleep(100000)) {
        put_header(0, 3);
        put_int(-1, 2), put_int(-1, 2), put_int(5000, 4); // transactional id, acks, timeout
        put_first_partition("orders"), put_int(sizeof ORDER - 1, 4), put(ORDER, sizeof ORDER - 1);
        if (call() > BASE_OFFSET_AT && response[ERROR_AT + 1] == 0) {
            return int_at(response + BASE_OFFSET_AT + 4) == 0 ? NULL : "the order is written twice";
        }
    }
}

static const struct {
    const char *name, *(*run)(void);
} TESTS[] = {{"TestNothing", test_nothing}, {"TestOrder", test_order}};

int main(int count, char **arguments) {
    int has_failed = 0;
    for (size_t n = 0; n < sizeof TESTS / sizeof *TESTS; n++) {
        if (count > 1 && strcmp(arguments[1], "-test.list=.") == 0) {
            puts(TESTS[n].name);
        } else if (count == 1 || strstr(arguments[1], TESTS[n].name)) {
            const char *failure = TESTS[n].run();
            printf("%s: %s\n", TESTS[n].name, failure ? failure : "ok");
            has_failed |= failure != NULL;
        }
    }
    return has_failed;
}
