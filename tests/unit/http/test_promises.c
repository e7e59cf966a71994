/* What operators are told of the promises that a proxy has kept. */
#include "proxy/http/cluster/cluster.h"
#include "tests/support/test.h"

TEST(sentences_say_what_was_found)
{
    static const struct {
        struct quo_audit_report promises;
        const char *text;
    } rows[] = {
        {{0}, ""},
        {{.checked = 1}, "1 live answer was checked, with no consistency violation."},
        {{.checked = 2104331, .current = 9997, .behind = 3, .behind_us = 4000},
         "2,104,331 live answers were checked, with no consistency violation. 99.97 % of eventual "
         "reads were up to date; the others were a median of 4 ms behind."},
        {{.current = 10}, "All eventual reads that were checked were up to date."},
        {{.checked = 1000, .violations = 2},
         "2 of 1,000 live answers that were checked violated their consistency level: see "
         "audit.violation in the log."},
        {{.checked = UINT64_MAX,
          .violations = UINT64_MAX,
          .current = 1,
          .behind = 1000000,
          .behind_us = UINT64_MAX - 1000},
         "18,446,744,073,709,551,615 of 18,446,744,073,709,551,615 live answers that were checked "
         "violated their consistency level: see audit.violation in the log. 0.00 % of eventual "
         "reads were up to date; the others were a median of 18446744073709551 ms behind."},
    };
    char text[QUO_PROMISES_TEXT_MAX];

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(quo_audit_report_format(&rows[i].promises, text), rows[i].text);
}
