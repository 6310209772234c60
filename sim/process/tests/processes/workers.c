// Three threads take turns at a lock, a file, a mapping and an epoll set.
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int appended, own, set, ready;
static unsigned long *sum;

static void *work(void *number) {
    double share = 0;
    for (long round = 1; round <= 400; round++) {
        struct epoll_event asked = {EPOLLIN, {.u64 = round << 32 | round}}, got = {0};
        struct timespec now;
        struct stat status;
        char byte = 0;
        pthread_mutex_lock(&lock);
        epoll_ctl(set, EPOLL_CTL_ADD, ready, &asked);
        epoll_wait(set, &got, 1, 0);
        epoll_ctl(set, EPOLL_CTL_DEL, ready, NULL);
        if (got.data.u64 != asked.data.u64) _exit(1);
        clock_gettime(CLOCK_MONOTONIC, &now);
        read(own, &byte, 1);
        fstat(appended, &status);
        *sum = 31 * *sum + (long)number + byte + now.tv_nsec + status.st_ino + status.st_mtim.tv_nsec;
        write(appended, sum, 8);
        share += 1.0 / round;
        if (round == 20) fsync(appended);
        if (round == 30 && !number) rename("log", "renamed");
        if (round % 50 == 0) dprintf(1, "%lu %f\n", *sum, share);
        pthread_mutex_unlock(&lock);
        usleep(10000);
    }
    return NULL;
}

int main(int argc, char **argv) {
    pthread_t others[2];
    int mapped = open("index", O_RDWR | O_CREAT, 0600);
    ftruncate(mapped, 1 << 20);
    sum = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, mapped, 8192);
    close(mapped);
    appended = open("log", O_WRONLY | O_CREAT, 0600), own = open(argv[0], O_RDONLY), set = epoll_create1(0), ready = eventfd(1, 0);
    for (long number = 0; number < 2; number++) pthread_create(&others[number], NULL, work, (void *)number);
    work((void *)2);
    for (int number = 0; number < 2; number++) pthread_join(others[number], NULL);
    return 0;
}
