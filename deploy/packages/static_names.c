/* Linked into the static program, so that it finds names in /etc/hosts and DNS, whatever /etc/nsswitch.conf says.
 *
 * glibc 2.34 and later have these two sources built in. For any other, a static program would load a module of the machine's
 * glibc, which can crash it unless both have the same version. */

#include <features.h>
#include <nss.h>

#if !__GLIBC_PREREQ(2, 34)
#error "a static program needs glibc 2.34 or later to look up names"
#endif

__attribute__((constructor)) static void use_built_in_sources(void) {
    __nss_configure_lookup("hosts", "files dns");
}
