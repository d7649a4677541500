/*
 * Preloaded into a server, this makes each sync take DELAY_MS longer, as on an SD card. A write to a file that was opened with O_DSYNC,
 * such as the journal, is a sync too.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#define DELAYED(is_sync, name, ...)                \
  static __typeof__(name) *real;                   \
  if (!real) real = dlsym(RTLD_NEXT, #name);       \
  if (is_sync) usleep(1000 * DELAY_MS);            \
  return real(__VA_ARGS__)

static int is_dsync(int fd) {
  int flags = fcntl(fd, F_GETFL);
  return flags != -1 && (flags & O_DSYNC);
}

int fsync(int fd) { DELAYED(1, fsync, fd); }
int fdatasync(int fd) { DELAYED(1, fdatasync, fd); }
ssize_t write(int fd, const void *bytes, size_t n) { DELAYED(is_dsync(fd), write, fd, bytes, n); }
ssize_t writev(int fd, const struct iovec *parts, int n) { DELAYED(is_dsync(fd), writev, fd, parts, n); }
ssize_t pwrite64(int fd, const void *bytes, size_t n, off64_t at) { DELAYED(is_dsync(fd), pwrite64, fd, bytes, n, at); }
ssize_t pwritev64(int fd, const struct iovec *parts, int n, off64_t at) { DELAYED(is_dsync(fd), pwritev64, fd, parts, n, at); }
ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at) { DELAYED(is_dsync(fd), pwrite, fd, bytes, n, at); }
ssize_t pwritev(int fd, const struct iovec *parts, int n, off_t at) { DELAYED(is_dsync(fd), pwritev, fd, parts, n, at); }
