// A preloaded ptrace that pads a short XSAVE area to the host's size. See xstate.go.
#define _GNU_SOURCE
#include <cpuid.h>
#include <dlfcn.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*next)(int request, int pid, void *address, void *data);

// Static, because the guest kernel's stacks are small. Only one of its threads calls ptrace.
static char area[1 << 16];
static unsigned size;

__attribute__((constructor)) static void prepare(void) {
	unsigned eax, ecx, edx;
	__cpuid_count(0xd, 0, eax, size, ecx, edx); // the size for the features that the host has enabled
	next = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(int request, int pid, void *address, void *data) {
	struct iovec *given = data, padded = {area, size};
	if (request == PTRACE_SETREGSET && (int)(long)address == NT_X86_XSTATE && given->iov_len < size && size <= sizeof area) {
		memcpy(area, given->iov_base, given->iov_len);
		data = &padded;
	}
	return next(request, pid, address, data);
}
