// Performs the steps of a generated program of file operations, one for each argument.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define IS(word) (!strcmp(call, word))
#define BEGINS(word) (!strncmp(call, word, strlen(word)))

static long perform(char *call, char *name, char *other, off_t start, size_t length, int byte) {
    static char bytes[1 << 16];
    struct iovec parts[2] = {{memset(bytes, byte, length), 1}, {bytes, length - 1}};
    // The shutdown of ext4 and XFS, without a flush of their journal.
    if IS("power-loss") return ioctl(open(".", O_RDONLY), _IOR('X', 125, unsigned), &(unsigned){2});
    if IS("exchange") return renameat2(AT_FDCWD, name, AT_FDCWD, other, RENAME_EXCHANGE);
    if IS("fsync-folder") return fsync(open(".", O_RDONLY));
    if IS("link") return link(name, other);
    if IS("rename") return rename(name, other);
    if IS("truncate") return truncate(name, start);
    if IS("unlink") return unlink(name);
    if IS("wait") return sleep(byte);
    int flags = BEGINS("append") ? O_APPEND : IS("create") ? O_CREAT : IS("O_TRUNC") ? O_TRUNC : 0;
    int fd = open(name, O_RDWR | flags | (strstr(call, "O_DSYNC") ? O_DSYNC : strstr(call, "O_SYNC") ? O_SYNC : 0), 0600), status;
    if BEGINS("dup") fd = dup(fd);
    if BEGINS("fork") return fork() ? (wait(&status), -status) : (_exit(pwrite(fd, bytes, length, start) < 0), 0);
    if (IS("create") || IS("O_TRUNC")) return fd;
    // The test injects the fault when it sees this mark.
    if IS("failed-fsync") return write(1, "!", 1), usleep(200000), fsync(fd) ? 0 : -1;
    if IS("fallocate") return fallocate(fd, 0, start, length);
    if IS("fdatasync") return fdatasync(fd);
    if IS("fsync") return fsync(fd);
    if IS("ftruncate") return ftruncate(fd, start);
    if IS("punch") return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, start, length);
    if IS("pwrite") return pwrite(fd, bytes, length, start);
    if IS("pwritev2-append") return pwritev2(fd, parts, 2, 0, RWF_APPEND);
    if BEGINS("RWF_") return pwritev2(fd, parts, 2, start, IS("RWF_SYNC") ? RWF_SYNC : RWF_DSYNC);
    if IS("sync_file_range") return sync_file_range(fd, start, length, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    if IS("syncfs") return syncfs(fd);
    if (strstr(call, "map")) {
        size_t inside = start % 4096, size = inside + length, first = strstr(call, "mremap") ? 1 : size;
        char *memory = mremap(mmap(0, first, PROT_READ | PROT_WRITE, MAP_SHARED, fd, start - inside), first, size, MREMAP_MAYMOVE);
        memset(memory + inside, byte, length);
        return msync(memory, size, strstr(call, "MS_SYNC") ? MS_SYNC : MS_ASYNC) | munmap(memory, size);
    }
    if (IS("copy_file_range") || BEGINS("sendfile")) {
        int from = open("source", O_RDWR | O_CREAT | O_TRUNC, 0600);
        pwrite(from, bytes, length, 0);
        return BEGINS("sendfile") ? lseek(fd, start, SEEK_SET), sendfile(fd, from, 0, length) : copy_file_range(from, 0, fd, &start, 1 << 30, 0);
    }
    lseek(fd, start, SEEK_SET);
    return BEGINS("writev") ? writev(fd, parts, 2) : write(fd, bytes, length);
}

int main(int count, char **steps) {
    for (int at = 1; at < count; at++) {
        char call[32], name[2], other[2];
        int start = 0, length = 1, byte = 0;
        sscanf(steps[at], "%31[^,],%1s,%1s,%d,%d,%d", call, name, other, &start, &length, &byte);
        if (perform(call, name, other, start, length, byte) < 0) return perror(steps[at]), 1;
    }
}
