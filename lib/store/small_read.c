#include "store/small_read.h"

#define GET_BYTES 2048
#define SEEK_BYTES 8192
#define ROW_BYTES 512

static _Thread_local struct {
    size_t budget, spent;
    bool on, failed;
} current;

struct visitor {
    wk_backend_value value;
    wk_backend_each each;
    void *arg;
};

bool wk_small_read_begin(const struct wk_store *s, size_t budget)
{
    WK_ASSERT(!current.on);
    current.budget = budget;
    current.spent = 0;
    current.failed = false;
    current.on = s->cached != NULL;
    return current.on;
}

bool wk_small_read_end(size_t *spent)
{
    *spent += current.spent;
    current.on = false;
    return !current.failed;
}

bool wk_small_read_is_on(void)
{
    return current.on;
}

int wk_small_read_fail(void)
{
    current.failed = true;
    return WKIM_EAGAIN;
}

int wk_small_read_charge(size_t bytes)
{
    current.spent += bytes;
    return current.failed || current.spent > current.budget ? wk_small_read_fail() : WKIM_OK;
}

/* Damage is left to the read that follows, which reports it. */
static int small_read_result(int rc)
{
    return rc < 0 && rc != WKIM_ENOTFOUND ? wk_small_read_fail() : rc;
}

static int small_read_value(void *arg, wkim_slice value)
{
    const struct visitor *v = arg;
    const int rc = wk_small_read_charge(value.n);

    return rc == WKIM_OK ? v->value(v->arg, value) : rc;
}

int wk_small_read_get(const struct wk_store *cached, enum wk_column c, wkim_slice key,
                      wk_backend_value fn, void *arg)
{
    struct visitor v = { .value = fn, .arg = arg };

    if (wk_small_read_charge(GET_BYTES) != WKIM_OK)
        return WKIM_EAGAIN;
    return small_read_result(cached->ops->get(cached->self, c, key, small_read_value, &v));
}

static int small_read_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct visitor *v = arg;
    const int rc = wk_small_read_charge(ROW_BYTES + key.n + value.n);

    return rc == WKIM_OK ? v->each(v->arg, key, value) : rc;
}

int wk_small_read_scan(const struct wk_store *cached, enum wk_column c, const struct wk_range *r,
                       wk_backend_each fn, void *arg)
{
    struct visitor v = { .each = fn, .arg = arg };

    if (wk_small_read_charge(SEEK_BYTES) != WKIM_OK)
        return WKIM_EAGAIN;
    return small_read_result(cached->ops->scan(cached->self, c, r, small_read_row, &v));
}
