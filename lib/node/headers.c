#include "node/headers.h"

#include <link.h>
#include <string.h>

/* The linker puts a version's name into the dynamic strings only if it is imported or defined. */
static int headers_search(struct dl_phdr_info *object, size_t size, void *version)
{
    uintptr_t dynamic = 0, strings = 0;
    size_t bytes = 0, soname = 0;

    (void)size;
    for (size_t i = 0; i < object->dlpi_phnum; i++)
        if (object->dlpi_phdr[i].p_type == PT_DYNAMIC)
            dynamic = object->dlpi_addr + object->dlpi_phdr[i].p_vaddr;
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): ELF gives addresses as numbers */
    for (const ElfW(Dyn) *d = (const void *)dynamic; d && d->d_tag != DT_NULL; d++) {
        if (d->d_tag == DT_STRTAB)
            strings = d->d_un.d_ptr;
        else if (d->d_tag == DT_STRSZ)
            bytes = d->d_un.d_val;
        else if (d->d_tag == DT_SONAME)
            soname = d->d_un.d_val;
    }
    if (!strings)
        return 0;
    if (strings < object->dlpi_addr) /* not every loader relocates the entry */
        strings += object->dlpi_addr;
    const char *table = (const char *)strings; /* NOLINT(performance-no-int-to-ptr) */

    return strncmp(table + soname, "libwkim", strlen("libwkim")) != 0 &&
           memmem(table, bytes, version, strlen(version) + 1) != NULL;
}

bool wk_program_imports(const char *version)
{
    return dl_iterate_phdr(headers_search, (void *)version) != 0;
}
