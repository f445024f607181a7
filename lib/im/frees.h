/* Operations that add or remove, as their request says.  Removals go on while the disk is full. */
#ifndef WK_IM_FREES_H
#define WK_IM_FREES_H
#include <stdint.h>

/* Among the bits of ops.def, above enum im_op_bits: the layout of the request. */
enum im_frees_if {
    IM_FREES_LIST = 1 << 8,
    IM_FREES_SYSTEM = 2 << 8,
    IM_FREES_BINDING = 3 << 8,
    IM_FREES_CONV = 4 << 8
};

unsigned im_op_frees_if(uint16_t op); /* 0: the request does not matter */
#endif
