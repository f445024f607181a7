/* What is known of an operation without those who handle it. */
#include "im/internal.h"
#include "im/frees.h"

/* Two rows with one number do not compile: each is a case here. */
const char *im_op_name(uint16_t op)
{
    switch (op) {
#define IM_CALL(name, number, ...) \
    case number: return #name;
#define IM_COMMAND IM_CALL
#define IM_NODE_CALL IM_CALL
#include "im/ops.def"
#undef IM_CALL
#undef IM_COMMAND
#undef IM_NODE_CALL
    default: return "unknown";
    }
}

static const struct {
    bool in_log;
    uint8_t level;
    uint32_t bits;
} ops[IM_OPS] = {
#define IM_CALL(name, number, level, bits, ...) [number] = { false, level, bits },
#define IM_COMMAND(name, number, level, bits, ...) [number] = { true, level, bits },
#define IM_NODE_CALL(name, number, level, ...) [number] = { false, level, 0 },
#include "im/ops.def"
#undef IM_CALL
#undef IM_COMMAND
#undef IM_NODE_CALL
};

bool im_op_in_log(uint16_t op)
{
    return op < IM_OPS && ops[op].in_log;
}

uint32_t im_op_level(uint16_t op)
{
    return op < IM_OPS ? ops[op].level : 0;
}

unsigned im_op_rights(uint16_t op)
{
    return op < IM_OPS ? ops[op].bits & ~0xffffU : 0;
}

uint8_t im_op_bits(uint16_t op)
{
    return op < IM_OPS ? (uint8_t)ops[op].bits : 0;
}

unsigned im_op_frees_if(uint16_t op)
{
    return op < IM_OPS ? ops[op].bits & 0xff00u : 0;
}
