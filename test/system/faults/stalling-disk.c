/* A library for LD_PRELOAD that blocks file access, as a hanging disk does (stalling-disk.ts).
 *
 * STALL_READS and STALL_WRITES name two symbolic links. While one exists, such calls block for all files whose
 * path begins with its target. A blocked call creates a file whose name is that of the link with ".blocked". */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *reads, *writes;

__attribute__((constructor)) static void read_environment(void) {
  reads = getenv("STALL_READS");
  writes = getenv("STALL_WRITES");
}

static int is_stalled(const char *link, int fd) {
  char prefix[PATH_MAX], path[PATH_MAX], name[32];
  ssize_t length = link ? readlink(link, prefix, sizeof prefix) : -1;
  if (length < 0) return 0;
  snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
  return readlink(name, path, sizeof path) >= length && memcmp(path, prefix, length) == 0;
}

static void wait_for_disk(const char *link, int fd) {
  int saved = errno;
  if (is_stalled(link, fd)) {
    char mark[PATH_MAX];
    snprintf(mark, sizeof mark, "%s.blocked", link);
    close(open(mark, O_CREAT | O_WRONLY, 0600));
    while (is_stalled(link, fd)) usleep(5000);
  }
  errno = saved;
}

#define STALL(link, type, name, parameters, arguments) \
  type name parameters {                               \
    static type(*next) parameters;                     \
    if (!next) next = dlsym(RTLD_NEXT, #name);         \
    wait_for_disk(link, fd);                           \
    return next arguments;                             \
  }

STALL(reads, ssize_t, read, (int fd, void *data, size_t size), (fd, data, size))
STALL(reads, ssize_t, pread, (int fd, void *data, size_t size, off_t at), (fd, data, size, at))
STALL(reads, ssize_t, pread64, (int fd, void *data, size_t size, off64_t at), (fd, data, size, at))
STALL(writes, ssize_t, write, (int fd, const void *data, size_t size), (fd, data, size))
STALL(writes, ssize_t, pwrite, (int fd, const void *data, size_t size, off_t at), (fd, data, size, at))
STALL(writes, ssize_t, pwrite64, (int fd, const void *data, size_t size, off64_t at), (fd, data, size, at))
STALL(writes, int, fsync, (int fd), (fd))
STALL(writes, int, fdatasync, (int fd), (fd))
