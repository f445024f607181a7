package wkim

// /* Not native.h: older Go lacks its string functions in a file that exports. */
// #include <wkim/node.h>
import "C"

import (
	"log"
	"runtime/cgo"
)

//export wkimLog
func wkimLog(user C.uintptr_t, level C.int, room, event, fields *C.char) {
	name := "warning"
	if level >= C.WKIM_LOG_ERROR {
		name = "error"
	}
	cgo.Handle(user).Value().(*log.Logger).Printf("wkim: %s: %s %s %s", name, C.GoString(room),
		C.GoString(event), C.GoString(fields))
}
