/* This library, loaded with LD_PRELOAD, now and then holds up one thread while the others go on, as
 * a busy scheduler does. Stopping a whole process, as `crowd` does, keeps its threads in order. */
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/select.h>
#include <unistd.h>

/* A thread can lose this much time to the machine before the clock of a test stops (clock.c). */
#define DELAY_MAX_US 200000u

#define REAL(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))

static void hold_up_one_in(uint32_t calls)
{
    const int error = errno;
    uint64_t drawn;

    /* Unlike a sleep, select() returns even while the clock of a test stands. */
    if (getrandom(&drawn, sizeof drawn, 0) == sizeof drawn && drawn % calls == 0)
        select(0, NULL, NULL, NULL,
               &(struct timeval){.tv_usec = (suseconds_t)(drawn / calls % DELAY_MAX_US)});
    errno = error;
}

/* The victim gets further than its killer expects. */
int kill(pid_t process, int signal_number)
{
    if (signal_number != 0)
        hold_up_one_in(1);
    return REAL(kill)(process, signal_number);
}

/* Commits, flushes and compactions overtake each other. */
int fdatasync(int fd)
{
    hold_up_one_in(100);
    return REAL(fdatasync)(fd);
}

/* A file appears late. */
int rename(const char *old_path, const char *new_path)
{
    hold_up_one_in(20);
    return REAL(rename)(old_path, new_path);
}

/* A new thread runs ahead of the one that started it. */
int pthread_create(pthread_t *restrict ret_thread, const pthread_attr_t *restrict attributes,
                   void *(*start)(void *), void *restrict argument)
{
    const int status = REAL(pthread_create)(ret_thread, attributes, start, argument);

    hold_up_one_in(50);
    return status;
}
