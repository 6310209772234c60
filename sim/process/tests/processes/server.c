// Two processes with all that a plain `fork` would not preserve. Each round prints what they find.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static char signal_stack[1 << 16];
static struct flock whole = {F_WRLCK};
static struct sockaddr_un address = {AF_UNIX, "socket"};

static void handle(int number) {
    char here;
    dprintf(1, "on its stack: %d\n", &here > signal_stack && &here < signal_stack + sizeof signal_stack);
}

static void *take_signals(void *unused) {
    sigaltstack(&(stack_t){signal_stack, 0, sizeof signal_stack}, NULL);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = handle, .sa_flags = SA_ONSTACK}, NULL);
    while (!usleep(700000)) raise(SIGUSR1);
    return NULL;
}

static long *map(int kind, int advice) {
    long *memory = mmap(NULL, 1 << 20, PROT_READ | PROT_WRITE, kind | MAP_ANONYMOUS, -1, 0);
    madvise(memory, 1 << 20, advice);
    return memory;
}

static int is_locked(void) {
    int one = open("whole", O_RDWR), other = open("range", O_RDWR);
    int count = -flock(one, LOCK_EX | LOCK_NB) - fcntl(other, F_SETLK, &whole);
    close(one), close(other);
    return count;
}

int main(void) {
    chdir(getenv("TMPDIR"));
    long *shared = map(MAP_SHARED, MADV_NORMAL), *segment = shmat(shmget(IPC_PRIVATE, 4096, 0600), NULL, 0);
    for (int is_child = !fork(); is_child && !usleep(300000);) {
        int client = socket(AF_UNIX, SOCK_DGRAM, 0);
        shared[512 * (++*segment % 200)]++;
        dprintf(1, "locks: %d, connects: %d\n", is_locked(), !connect(client, (void *)&address, sizeof address));
        close(client);
    }
    int one = open("whole", O_RDWR | O_CREAT, 0600), other = open("range", O_RDWR | O_CREAT, 0600), copy = dup(other);
    dprintf(1, "gets its locks: %d\n", !flock(one, LOCK_EX | LOCK_NB) && !fcntl(other, F_SETLK, &whole));
    unlink("socket");
    bind(socket(AF_UNIX, SOCK_DGRAM, 0), (void *)&address, sizeof address);
    long *unforked = map(MAP_PRIVATE, MADV_DONTFORK), *wiped = map(MAP_PRIVATE, MADV_WIPEONFORK);
    pthread_create(&(pthread_t){0}, NULL, take_signals, NULL);
    while (!usleep(500000)) {
        long sum = 0;
        for (int page = 0; page < 200; page++) sum += shared[512 * page];
        write(other, "x", 1);
        dprintf(1, "counts: %ld %ld %ld %ld %ld\n", sum, *segment, ++*unforked, ++*wiped, lseek(copy, 0, SEEK_CUR));
    }
    return 0;
}
