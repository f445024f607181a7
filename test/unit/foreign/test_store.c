/* Stores of version 2 are read key by key as their own library reads them. */
#include "fixture.h"
#include <openssl/evp.h>
#include "foreign/internal.h"

struct digest {
    EVP_MD_CTX *ctx;
    uint64_t keys;
};

static void digest_hex(EVP_MD_CTX *ctx, wkim_slice s, char end)
{
    static const char digits[] = "0123456789abcdef";
    char out[2];

    for (size_t i = 0; i < s.n; i++) {
        out[0] = digits[s.p[i] >> 4];
        out[1] = digits[s.p[i] & 15];
        EVP_DigestUpdate(ctx, out, 2);
    }
    EVP_DigestUpdate(ctx, &end, 1);
}

/* "<keys> <SHA-256>" of all live keys. */
static void read_all(const char *path, char out[100])
{
    struct foreign_store *s;
    struct foreign_scan *scan;
    struct digest d = { .ctx = EVP_MD_CTX_new() };
    uint8_t sum[32];
    wkim_slice key, value;
    wkim_error err = { 0 };
    int rc = foreign_store_open(&s, path, false, &err);

    if (rc != WKIM_OK)
        fail_msg("%s", err.text);
    assert_string_equal(s->loss.text, "");
    assert_int_equal(foreign_scan_new(&scan, s), WKIM_OK);
    assert_int_equal(foreign_scan_seek(scan, wk_slice(NULL, 0)), WKIM_OK);
    EVP_DigestInit_ex(d.ctx, EVP_sha256(), NULL);
    while ((rc = foreign_scan_next(scan, &key, &value)) == 1) {
        digest_hex(d.ctx, key, ' ');
        digest_hex(d.ctx, value, '\n');
        d.keys++;
    }
    assert_int_equal(rc, WKIM_OK);
    EVP_DigestFinal_ex(d.ctx, sum, NULL);
    int n = snprintf(out, 100, "%llu ", (unsigned long long)d.keys);
    for (size_t i = 0; i < sizeof(sum); i++)
        n += snprintf(out + n, (size_t)(100 - n), "%02x", sum[i]);
    EVP_MD_CTX_free(d.ctx);
    foreign_scan_free(scan);
    foreign_store_close(s);
}

static void every_store_has_its_keys(void **state)
{
    struct tmpdir d;
    size_t n;
    char **lines = fixture_lines("stores.expected.jsonl", &n);
    (void)state;

    tmpdir_new(&d);
    fixture_unpack(&d, "stores");
    assert_true(n > 10);
    for (size_t i = 0; i < n; i++) {
        json_t *want = json_loads(lines[i], 0, NULL);
        char path[700], got[100], expected[100];
        tmpdir_path(&d, path, sizeof(path), json_string_value(json_object_get(want, "store")));
        snprintf(expected, sizeof(expected), "%lld %s",
                 json_integer_value(json_object_get(want, "keys")),
                 json_string_value(json_object_get(want, "sha256")));
        read_all(path, got);
        assert_string_equal(got, expected);
        json_decref(want);
        free(lines[i]);
    }
    free(lines);
    tmpdir_remove(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(every_store_has_its_keys) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
