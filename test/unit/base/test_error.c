#include "base/error.h"
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void every_code_has_name_text_and_outcome(void **state)
{
    (void)state;
#define CHECK(name, outcome, text)                                                                 \
    assert_true(WKIM_##name < 0);                                                                  \
    assert_string_equal(wkim_err_name(WKIM_##name), #name);                                        \
    assert_string_equal(wkim_strerror(WKIM_##name), text);                                         \
    assert_int_equal(wkim_err_outcome(WKIM_##name, 0), WKIM_OUTCOME_##outcome);
    WK_ERR_MAP(CHECK)
#undef CHECK
    assert_string_equal(wkim_err_name(WKIM_OK), "OK");
    assert_int_equal(wkim_err_retryable(WKIM_OK), 0);
}

static void the_retryable_codes_are_those_of_every_release(void **state)
{
    (void)state;
    for (int code = -100; code <= 1; code++)
        assert_int_equal(wkim_err_retryable(code),
                         code == WKIM_ENOMEM || code == WKIM_EAGAIN || code == WKIM_ENOTLEADER ||
                             code == WKIM_EBUSY || code == WKIM_ETIMEOUT ||
                             code == WKIM_ENOLEADER || code == WKIM_ENOSPC);
}

static void only_a_verdict_of_the_rules_is_a_final_refusal(void **state)
{
    (void)state;
    for (int reason = 0; reason < 256; reason++) {
        const int passes = reason == 14 || reason == 15 || reason == 22;

        assert_int_equal(wkim_err_outcome(WKIM_EDENIED, reason),
                         passes ? WKIM_OUTCOME_RETRY : WKIM_OUTCOME_REFUSED);
        assert_int_equal(wkim_err_outcome(WKIM_EINVAL, reason), WKIM_OUTCOME_REFUSED);
        assert_int_equal(wkim_err_outcome(WKIM_OK, reason), WKIM_OUTCOME_DONE);
    }
    assert_int_equal(wkim_err_outcome(7, 0), WKIM_OUTCOME_DONE); /* a count */
    assert_int_equal(wkim_err_outcome(-9999, 0), WKIM_OUTCOME_UNKNOWN);
}

static void unknown_codes_still_get_a_text(void **state)
{
    (void)state;
    static const int codes[] = { 1, -9999, INT_MIN, INT_MAX };
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        assert_string_equal(wkim_err_name(codes[i]), "UNNAMED");
        assert_string_equal(wkim_strerror(codes[i]), "unknown error");
        assert_int_equal(wkim_err_retryable(codes[i]), 0);
    }
}

static void fail_returns_its_code_and_cuts_long_text(void **state)
{
    (void)state;
    wkim_error err;
    assert_int_equal(wk_fail(&err, WKIM_ETOOBIG, "payload %d > %d", 7, 3), WKIM_ETOOBIG);
    assert_int_equal(err.code, WKIM_ETOOBIG);
    assert_string_equal(err.text, "payload 7 > 3");
    assert_int_equal(wk_fail(NULL, WKIM_EIO, "nobody listens %s", "here"), WKIM_EIO);
    assert_int_equal(wk_fail(&err, WKIM_EIO, "%0400d", 1), WKIM_EIO);
    assert_int_equal(strlen(err.text), sizeof(err.text) - 1);
}

static void a_broken_invariant_aborts(void **state)
{
    (void)state;
    const pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        signal(SIGABRT, SIG_DFL);
        close(STDERR_FILENO);
        WK_ASSERT(pid != 0);
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_code_has_name_text_and_outcome),
        cmocka_unit_test(the_retryable_codes_are_those_of_every_release),
        cmocka_unit_test(only_a_verdict_of_the_rules_is_a_final_refusal),
        cmocka_unit_test(unknown_codes_still_get_a_text),
        cmocka_unit_test(fail_returns_its_code_and_cuts_long_text),
        cmocka_unit_test(a_broken_invariant_aborts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
