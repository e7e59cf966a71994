/* JSON of a client: every string that arrives is text, and no character of it is made up. The
 * library writes a question mark for what it cannot decode, so there are no more of them than were
 * sent.
 */
#include "tests/fuzz/fuzz.h"

#include "proxy/http/common/read_json.h"
#include "proxy/text/utf8.h"

static size_t marks;

static bool take_part(struct quo_json_reader *reader, enum quo_json_part part,
                      struct quo_slice text)
{
    (void)reader, (void)part;
    QUO_INVARIANT(quo_utf8_is_valid(text));
    for (size_t i = 0; i < text.len; i++)
        marks += text.data[i] == '?';
    return true;
}

/* As such, or as the escape that names it. */
static size_t count_marks(struct quo_slice text)
{
    size_t count = 0;

    for (size_t i = 0; i < text.len; i++) {
        count += text.data[i] == '?';
        count += text.len - i >= 4 && memcmp(text.data + i, "003", 3) == 0 &&
                 (text.data[i + 3] | 0x20) == 'f';
    }
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct quo_slice bytes = quo_slice(data, size);
    struct quo_problem problem = {.type = QUO_PROBLEM_NONE};
    struct quo_json_reader reader = {
        .what = "body", .wanted = "JSON was expected", .take = take_part, .problem = &problem};

    marks = 0;
    if (!quo_json_body_read(bytes, &reader)) {
        QUO_INVARIANT(problem.type == QUO_PROBLEM_BAD_BODY);
        for (const char *c = problem.detail; *c != 0; c++)
            QUO_INVARIANT(*c >= 0x20 && *c <= 0x7e);
        return 0;
    }
    QUO_INVARIANT(quo_json_check_unicode(bytes, "body", &problem));
    QUO_INVARIANT(marks <= count_marks(bytes));
    return 0;
}
