// Each function uses some emulated calls, and prints what they return. The first argument picks one.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define AT(address) (struct sockaddr *)&address, sizeof address

static char bytes[1000000];
static int ends[2];
static struct sockaddr_in address;

static void show(long result) {
    result < 0 ? printf("%m, ") : printf("%ld, ", result);
}

static void await(int fd, short events) {
    poll(&(struct pollfd){fd, events}, 1, -1);
}

// Binds a socket to a free port, or to that of the last one.
static int bound(int kind, const char *host, int shares) {
    int fd = socket(AF_INET, kind, 0);
    address = (struct sockaddr_in){AF_INET, address.sin_port, {inet_addr(host)}};
    setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &shares, sizeof shares);
    if (bind(fd, AT(address))) return -1;
    getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof address});
    if (kind == SOCK_STREAM) listen(fd, 1);
    return fd;
}

static void connect_ends(void) {
    int listener = bound(SOCK_STREAM, "127.0.0.1", 0);
    connect(ends[0] = socket(AF_INET, SOCK_STREAM, 0), AT(address));
    ends[1] = accept(listener, NULL, NULL);
}

static void shared_port(void) {
    bound(SOCK_STREAM, "127.0.0.1", 1);
    show(bound(SOCK_STREAM, "127.0.0.1", 1) > 0);
    show(bound(SOCK_STREAM, "127.0.0.1", 0));
    int other = bound(SOCK_STREAM, "127.0.0.2", 0);
    show(connect(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), AT(address)));
    show(accept(other, NULL, NULL) > 0);
}

static void write_after_close(void) {
    struct tcp_info info;
    connect_ends();
    getsockopt(ends[0], SOL_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    show(info.tcpi_state == TCP_ESTABLISHED);
    close(ends[1]);
    show(send(ends[0], "a", 1, MSG_NOSIGNAL));
    while (send(ends[0], "a", 1, MSG_NOSIGNAL) > 0) {}
    show(-1);
}

static void close_with_unread_bytes(void) {
    connect_ends();
    write(ends[0], "a", 1);
    await(ends[1], POLLIN);
    close(ends[1]);
    show(read(ends[0], bytes, 1));
}

static void whole_file(void) {
    int file = open("file", O_CREAT | O_RDWR, 0600);
    ftruncate(file, sizeof bytes);
    connect_ends();
    if (fork()) return show(recv(ends[0], bytes, sizeof bytes, MSG_WAITALL));
    while (sendfile(ends[1], file, NULL, sizeof bytes) > 0) {}
}

static void refused_datagram(void) {
    close(bound(SOCK_DGRAM, "127.0.0.1", 0));
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    connect(fd, AT(address));
    show(write(fd, "a", 1));
    show(read(fd, bytes, 1));
}

static void unix_messages(void) {
    struct sockaddr_un name = {AF_UNIX, "a.sock"}, link = {AF_UNIX, "./link"};
    struct ucred peer;
    int listener = socket(AF_UNIX, SOCK_SEQPACKET, 0), client = socket(AF_UNIX, SOCK_SEQPACKET, 0);
    bind(listener, AT(name)), listen(listener, 1), symlink("a.sock", "link");
    show(connect(client, AT(link)));
    int server = accept(listener, NULL, NULL);
    getsockopt(server, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
    show(peer.pid == getpid() && peer.uid == geteuid());
    write(client, "abc", 3), write(client, "de", 2), write(client, "f", 1);
    show(read(server, bytes, 1)), show(read(server, bytes, 9));
}

static void passed_file(void) {
    struct { struct cmsghdr header; int fd; } control = {{CMSG_LEN(4), SOL_SOCKET, SCM_RIGHTS}, open("file", O_CREAT | O_RDWR, 0600)};
    struct msghdr message = {.msg_iov = &(struct iovec){bytes, 1}, 1, &control, sizeof control};
    write(control.fd, "abc", 3), lseek(control.fd, 1, SEEK_SET), unlink("file");
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    sendmsg(ends[0], &message, 0), close(control.fd), recvmsg(ends[1], &message, 0);
    show(read(control.fd, bytes, 9));
}

static void orphan(void) {
    int status;
    prctl(PR_SET_CHILD_SUBREAPER, 1), pipe(ends);
    pid_t child = fork();
    if (!child && !fork()) prctl(PR_SET_PDEATHSIG, SIGTERM), write(ends[1], "a", 1), pause();
    if (!child) _exit(read(ends[0], bytes, 1));
    await(syscall(SYS_pidfd_open, child, 0), POLLIN);
    show(waitpid(child, NULL, WNOHANG) == child);
    wait(&status), show(WTERMSIG(status));
}

static void robust_mutex(void) {
    pthread_mutexattr_t robust;
    pthread_mutex_t mutex;
    pthread_t owner;
    pthread_mutexattr_init(&robust), pthread_mutexattr_setrobust(&robust, PTHREAD_MUTEX_ROBUST), pthread_mutex_init(&mutex, &robust);
    pthread_create(&owner, NULL, (void *)pthread_mutex_lock, &mutex), pthread_join(owner, NULL);
    show(pthread_mutex_lock(&mutex) == EOWNERDEAD);
}

static void file_times(void) {
    struct stat status;
    int file = open("file", O_CREAT | O_RDWR, 0600);
    futimens(file, (struct timespec[]){{100}, {200}}), fstat(file, &status);
    show(status.st_atime), show(status.st_mtime);
    ftruncate(file, 1), fstat(file, &status);
    show(status.st_mtime != 200);
}

static void pipes(void) {
    pipe2(ends, O_NONBLOCK);
    show(fcntl(ends[0], F_SETPIPE_SZ, 5000)), show(write(ends[1], bytes, sizeof bytes));
    show(fsync(ends[1])), show(fsync(99));
}

int main(int argc, char **argv) {
#define RUN(name) if (!strcmp(argv[1], #name)) name();
    RUN(shared_port) RUN(write_after_close) RUN(close_with_unread_bytes) RUN(whole_file) RUN(refused_datagram) RUN(unix_messages)
    RUN(passed_file) RUN(orphan) RUN(robust_mutex) RUN(file_times) RUN(pipes)
    return 0;
}
