/* Shows that a rule is needed. */
#ifndef QUORATE_TESTS_SERVICE_MUTANTS_NEEDED_H
#define QUORATE_TESTS_SERVICE_MUTANTS_NEEDED_H

#include "quorate/testpoints.h"

/* `holds` is evaluated twice. It must be true, and false once the mutant is planted. */
#define EXPECT_ONLY_WITHOUT(mutant, holds)                                                         \
    do {                                                                                           \
        quo_mutant_planted = QUO_MUTANT_NONE;                                                      \
        assert_true(holds);                                                                        \
        quo_mutant_planted = (mutant);                                                             \
        const bool still_holds = (holds);                                                          \
        quo_mutant_planted = QUO_MUTANT_NONE;                                                      \
        assert_false(still_holds);                                                                 \
    } while (0)

#endif
