/* JSON of a client: every string that arrives is text, and no character of it is made up. The
 * library writes a question mark for what it cannot decode, so there are no more of them than were
 * sent.
 */
#include "tests/fuzz/fuzz.h"

#include "proxy/http/request/body/json_body.h"
#include "proxy/text/utf8.h"

static int on_string(void *context, const unsigned char *text, size_t len)
{
    size_t *marks = context;

    QUO_INVARIANT(quo_utf8_is_valid(quo_slice(text, len)));
    for (size_t i = 0; i < len; i++)
        *marks += text[i] == '?';
    return 1;
}

static const yajl_callbacks callbacks = {.yajl_string = on_string, .yajl_map_key = on_string};

/* As such, or as the escape that names it. */
static size_t count_marks(struct quo_slice text)
{
    size_t marks = 0;

    for (size_t i = 0; i < text.len; i++) {
        marks += text.data[i] == '?';
        marks += text.len - i >= 4 && memcmp(text.data + i, "003", 3) == 0 &&
                 (text.data[i + 3] | 0x20) == 'f';
    }
    return marks;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct quo_json_form form = {"body", "JSON was expected"};
    const struct quo_slice bytes = quo_slice(data, size);
    struct quo_problem problem = {.type = QUO_PROBLEM_NONE};
    size_t marks = 0;

    if (!quo_json_body_read(bytes, &form, &callbacks, &marks, &problem)) {
        QUO_INVARIANT(problem.type == QUO_PROBLEM_BAD_BODY);
        for (const char *c = problem.detail; *c != 0; c++)
            QUO_INVARIANT(*c >= 0x20 && *c <= 0x7e);
        return 0;
    }
    QUO_INVARIANT(quo_json_body_check(bytes, "body", &problem));
    QUO_INVARIANT(marks <= count_marks(bytes));
    return 0;
}
