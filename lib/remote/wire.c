#include "remote/wire.h"

#include "base/error.h"
#include "base/sized.h"
#include "node/node.h"

#define STRUCT_BYTES_MAX 512

size_t wk_wire_block_open(struct wk_buf *out)
{
    wk_buf_u32(out, 0);
    return out->n;
}

void wk_wire_block_close(struct wk_buf *out, size_t start)
{
    const uint32_t length = htobe32((uint32_t)(out->n - start));

    out->oom |= out->n > UINT32_MAX;
    if (!out->oom)
        memcpy(out->p + start - sizeof(length), &length, sizeof(length));
}

wkim_slice wk_wire_block(struct wk_cursor *c)
{
    const uint32_t length = wk_cursor_u32(c);

    return wk_cursor_bytes(c, length);
}

static uint64_t wire_load(const void *at, size_t size)
{
    switch (size) {
    case 1: return *(const uint8_t *)at;
    case 2: return *(const uint16_t *)at;
    case 4: return *(const uint32_t *)at;
    default: return *(const uint64_t *)at;
    }
}

static void wire_store(void *at, size_t size, uint64_t number)
{
    switch (size) {
    case 1: *(uint8_t *)at = (uint8_t)number; break;
    case 2: *(uint16_t *)at = (uint16_t)number; break;
    case 4: *(uint32_t *)at = (uint32_t)number; break;
    default: *(uint64_t *)at = number;
    }
}

static bool wire_is_zero(const struct wk_wire_field *f, const char *owner)
{
    if (f->shape != WK_WIRE_VALUE)
        return f->shape == WK_WIRE_LIST && !*(const size_t *)(owner + f->count_offset);
    if (f->type()->kind == WK_WIRE_SLICE)
        return !((const wkim_slice *)(owner + f->offset))->n;
    return f->type()->kind == WK_WIRE_NUMBER && !wire_load(owner + f->offset, f->type()->size);
}

static int wire_put_field(struct wk_buf *out, const struct wk_wire_field *f, const char *owner)
{
    const struct wk_wire_type *type = f->type();
    const char *at = owner + f->offset;
    int rc = WKIM_OK;

    wk_buf_str(out, wk_str(f->name));
    if (f->shape != WK_WIRE_VALUE)
        at = *(const char *const *)at;
    if (!at)
        return wk_refuse(WKIM_EINVAL, "argument %s is NULL", f->name);
    if (f->shape != WK_WIRE_LIST)
        return wk_wire_put(out, type, at);
    const size_t start = wk_wire_block_open(out);
    for (size_t n = *(const size_t *)(owner + f->count_offset); n && rc == WKIM_OK; n--) {
        rc = wk_wire_put(out, type, at);
        at += type->kind == WK_WIRE_SIZED_STRUCT ? *(const size_t *)at : type->size;
    }
    wk_wire_block_close(out, start);
    return rc;
}

int wk_wire_put(struct wk_buf *out, const struct wk_wire_type *type, const void *value)
{
    uint64_t known[STRUCT_BYTES_MAX / sizeof(uint64_t)];
    const size_t start = wk_wire_block_open(out);
    const wkim_slice *slice = value;
    int rc = WKIM_OK;

    if (type->kind == WK_WIRE_NUMBER) {
        wk_buf_varint(out, wire_load(value, type->size));
    } else if (type->kind == WK_WIRE_SLICE) {
        if (wk_api_check_given("a slice", slice->p, slice->n) != WKIM_OK)
            return WKIM_EINVAL;
        wk_buf_bytes(out, slice->p, slice->n);
    } else if (type->kind == WK_WIRE_SIZED_STRUCT) {
        WK_ASSERT(type->size <= sizeof(known));
        rc = wk_sized_in(known, type->size, value, "the struct");
        value = known;
    }
    for (const struct wk_wire_field *f = type->fields; rc == WKIM_OK && f && f->name; f++)
        if (!wire_is_zero(f, value))
            rc = wire_put_field(out, f, value);
    wk_wire_block_close(out, start);
    return out->oom ? wk_refuse(WKIM_ENOMEM, "out of memory") : rc;
}

static int wire_malformed(void)
{
    return wk_refuse(WKIM_EPROTO, "malformed data in a remote call");
}

int wk_wire_get_list(const struct wk_wire_reader *reader, const struct wk_wire_type *type,
                     wkim_slice in, void **items, size_t *count)
{
    struct wk_cursor c = wk_cursor(in);
    int rc = WKIM_OK;

    for (*count = 0; wk_cursor_left(&c) && !c.bad; ++*count)
        (void)wk_wire_block(&c);
    if (c.bad || *count >= SIZE_MAX / type->size)
        return wire_malformed();
    *items = reader->allocate(reader->user, *count * type->size + 1);
    if (!*items)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    c = wk_cursor(in);
    for (size_t i = 0; rc == WKIM_OK && i < *count; i++)
        rc = wk_wire_get(reader, type, wk_wire_block(&c), (char *)*items + i * type->size);
    return rc;
}

static int wire_get_field(const struct wk_wire_reader *reader, const struct wk_wire_field *f,
                          wkim_slice in, char *owner)
{
    void *at = owner + f->offset;

    if (f->shape == WK_WIRE_LIST)
        return wk_wire_get_list(reader, f->type(), in, at, (size_t *)(owner + f->count_offset));
    if (f->shape == WK_WIRE_POINTER) {
        void **pointer = at;
        at = *pointer = reader->allocate(reader->user, f->type()->size);
    }
    return at ? wk_wire_get(reader, f->type(), in, at) : wk_refuse(WKIM_ENOMEM, "out of memory");
}

/* Members that were left out are read from nothing, so that no pointer stays NULL. */
static int wire_get_struct(const struct wk_wire_reader *reader, const struct wk_wire_type *type,
                           struct wk_cursor *c, void *value)
{
    const struct wk_wire_field *f;
    uint64_t seen = 0;
    int rc = WKIM_OK;

    if (type->kind == WK_WIRE_SIZED_STRUCT)
        *(size_t *)value = type->size;
    while (rc == WKIM_OK && wk_cursor_left(c)) {
        const wkim_slice name = wk_cursor_str(c), bytes = wk_wire_block(c);

        for (f = type->fields; f->name && !wk_slice_eq(name, wk_str(f->name));)
            f++;
        const uint64_t bit = (uint64_t)1 << (f - type->fields);
        if (c->bad || seen & bit)
            return wire_malformed();
        if (f->name) {
            seen |= bit;
            rc = wire_get_field(reader, f, bytes, value);
        } else if (reader->strict) {
            return wk_refuse(WKIM_EUNSUPPORTED, "the server does not know \"%.*s\": update it",
                             name.n < 64 ? (int)name.n : 64, name.p);
        }
    }
    for (f = type->fields; rc == WKIM_OK && f->name; f++, seen >>= 1)
        if (!(seen & 1))
            rc = wire_get_field(reader, f, WK_LIT(""), value);
    return rc;
}

int wk_wire_get(const struct wk_wire_reader *reader, const struct wk_wire_type *type, wkim_slice in,
                void *value)
{
    struct wk_cursor c = wk_cursor(in);

    if (type->kind == WK_WIRE_SLICE) {
        *(wkim_slice *)value = in;
        return WKIM_OK;
    }
    if (type->kind != WK_WIRE_NUMBER)
        return wire_get_struct(reader, type, &c, value);
    const uint64_t number = in.n ? wk_cursor_varint(&c) : 0;
    wire_store(value, type->size, number);
    if (c.bad || wk_cursor_left(&c) || wire_load(value, type->size) != number)
        return wire_malformed();
    return WKIM_OK;
}
