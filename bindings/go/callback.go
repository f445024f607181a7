package wkim

/*
#include <stdlib.h>
#include <wkim/wkim.h>

int wkimGoPrepare(void *user, wkim_node *node);
void wkimGoRelease(void *user, wkim_node *node);
int wkimGoDiscover(void *user, wkim_discovery_list *list);
void wkimGoReport(void *user, int level, char *text);
void wkimGoLeftOut(void *user, char *why, char *record);
void wkimGoProgress(void *user, wkim_import_counts *counts);
void wkimGoMissing(void *user, wkim_import_missing *chat);
void wkimGoMissingFile(void *user, char *id);
*/
import "C"

import (
	"runtime/cgo"
	"unsafe"
)

// The functions through which the library calls Go.
var (
	prepareCallback  = C.wkim_service_prepare_fn(C.wkimGoPrepare)
	releaseCallback  = C.wkim_service_release_fn(C.wkimGoRelease)
	discoverCallback = C.wkim_discovery_fn(C.wkimGoDiscover)
	reportCallback   = C.wkim_config_report_fn(C.wkimGoReport)
	leftOutCallback  = (*[0]byte)(C.wkimGoLeftOut)
	progressCallback = (*[0]byte)(C.wkimGoProgress)
	missingCallback  = (*[0]byte)(C.wkimGoMissing)

	missingFileCallback = (*[0]byte)(C.wkimGoMissingFile)
)

// newUserData returns a pointer that C may keep and that leads back to value.
func newUserData(value any) unsafe.Pointer {
	user := C.malloc(C.sizeof_uintptr_t)
	*(*cgo.Handle)(user) = cgo.NewHandle(value)
	return user
}

func userData[T any](user unsafe.Pointer) T { return (*cgo.Handle)(user).Value().(T) }

func freeUserData(user unsafe.Pointer) {
	(*cgo.Handle)(user).Delete()
	C.free(user)
}

//export wkimGoPrepare
func wkimGoPrepare(user unsafe.Pointer, node *C.wkim_node) C.int {
	return userData[*Service](user).prepare(node)
}

//export wkimGoRelease
func wkimGoRelease(user unsafe.Pointer, node *C.wkim_node) {
	userData[*Service](user).release()
}

//export wkimGoDiscover
func wkimGoDiscover(user unsafe.Pointer, list *C.wkim_discovery_list) C.int {
	return userData[*discovery](user).fill(list)
}

//export wkimGoReport
func wkimGoReport(user unsafe.Pointer, level C.int, text *C.char) {
	userData[*configProblems](user).add(int(level), C.GoString(text))
}

//export wkimGoLeftOut
func wkimGoLeftOut(user unsafe.Pointer, why, record *C.char) {
	userData[*transfer](user).tellLeftOut(C.GoString(why), C.GoString(record))
}

//export wkimGoMissing
func wkimGoMissing(user unsafe.Pointer, chat *C.wkim_import_missing) {
	userData[*transfer](user).tellMissing(readMissing(chat))
}

//export wkimGoMissingFile
func wkimGoMissingFile(user unsafe.Pointer, id *C.char) {
	userData[*transfer](user).tellMissingFile(C.GoString(id))
}

//export wkimGoProgress
func wkimGoProgress(user unsafe.Pointer, counts *C.wkim_import_counts) {
	userData[*transfer](user).tellProgress(readCounts(counts))
}
