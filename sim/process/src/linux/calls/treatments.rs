//! The table that says what happens to each system call.

use libc::{AT_FDCWD, AT_SYMLINK_NOFOLLOW, CLONE_VFORK, CLONE_VM, ENOSYS, EPERM, SIGCHLD};

use super::{Handler, Timeout};
use crate::linux::x86_64::CloneArguments;

/// What happens to a system call.
#[derive(Clone, Copy)]
pub(in crate::linux) enum Treatment {
    /// Its function gives the result. It may pass the call on, as it does for a regular file.
    Emulated(Handler),
    /// Linux performs it. It concerns only the memory, the credentials or the open files of its process.
    Passed,
    /// Linux performs it, with the path in this argument translated.
    PassedWithPath(usize),
    /// The same for a call that changes or removes the names in these arguments. An argument before one is its folder.
    ChangesNames(&'static [usize]),
    /// The same for a call that gives a file a second name.
    Links(&'static [usize]),
    /// The same for a call whose last name is that of a new file.
    MakesFile(&'static [usize]),
    /// It succeeds without an effect. It is a hint to a scheduler that the run replaces.
    Ignored,
    /// It fails with this error, as on a system without the feature. Programs then use another call.
    Absent(i32),
    /// It ends the run with a message that names it.
    Refused,
}

macro_rules! table {
    ($($($name:ident)+ => $treatment:expr;)*) => {
        /// The name and the treatment of a system call. `None` for a number that the table lacks, which is refused too.
        pub(in crate::linux) fn lookup(number: i64) -> Option<(&'static str, Treatment)> {
            use Treatment::*;
            Some(match number {
                $($(libc::$name => (&stringify!($name)["SYS_".len()..], $treatment),)+)*
                // `uname` says 5.15, so a program cannot count on later calls.
                AFTER_5_15..X32_NUMBERS => ("(newer than Linux 5.15)", Absent(ENOSYS)),
                _ => return None,
            })
        }
    };
}

const CWD: u64 = AT_FDCWD as u64;
const AFTER_5_15: i64 = 449;
const X32_NUMBERS: i64 = 512;

table! {
    // Time and randomness.
    SYS_clock_gettime => Emulated(|p, [clock, to, ..]| p.clock_gettime(clock as i32, to));
    SYS_clock_getres => Emulated(|p, [_, to, ..]| p.store_if_given(to, &[0, 1]));
    SYS_gettimeofday => Emulated(|p, [to, zone, ..]| p.gettimeofday(to, zone));
    SYS_time => Emulated(|p, [to, ..]| p.time(to));
    SYS_nanosleep => Emulated(|p, [span, left, ..]| p.sleep(Timeout::Timespec(span), left));
    SYS_clock_nanosleep => Emulated(|p, [clock, flags, time, left, ..]| {
        p.clock_nanosleep(clock as i32, flags, time, left)
    });
    SYS_alarm => Emulated(|p, [seconds, ..]| p.alarm(seconds as u32));
    SYS_setitimer => Emulated(|p, [which, new, old, ..]| p.setitimer(which as i32, new, old));
    SYS_getitimer => Emulated(|p, [which, old, ..]| p.setitimer(which as i32, 0, old));
    SYS_timer_create => Emulated(|p, [clock, event, id, ..]| p.timer_create(clock as i32, event, id));
    SYS_timer_settime => Emulated(|p, [id, flags, new, old, ..]| p.timer_settime(id as u32, flags, new, old));
    SYS_timer_gettime => Emulated(|p, [id, old, ..]| p.timer_settime(id as u32, 0, 0, old));
    SYS_timer_delete => Emulated(|p, [id, ..]| p.timer_delete(id as u32));
    SYS_timerfd_create => Emulated(|p, [clock, flags, ..]| p.timerfd_create(clock as i32, flags as i32));
    SYS_timerfd_settime => Emulated(|p, [fd, flags, new, old, ..]| p.timerfd_settime(fd as i32, flags, new, old));
    SYS_timerfd_gettime => Emulated(|p, [fd, old, ..]| p.timerfd_settime(fd as i32, 0, 0, old));
    SYS_getrandom => Emulated(|p, [to, length, ..]| p.getrandom(to, length));

    // Threads and processes.
    SYS_futex => Emulated(|p, arguments| p.futex(arguments));
    SYS_sched_yield => Emulated(|p, _| p.sched_yield());
    SYS_clone => Emulated(|p, arguments| p.clone_thread(CloneArguments::of(arguments)));
    SYS_fork => Emulated(|p, _| p.clone_thread(CloneArguments::of([SIGCHLD as u64, 0, 0, 0, 0, 0])));
    SYS_vfork => Emulated(|p, _| {
        p.clone_thread(CloneArguments::of([(CLONE_VFORK | CLONE_VM | SIGCHLD) as u64, 0, 0, 0, 0, 0]))
    });
    SYS_execve => Emulated(|p, _| p.execute(0));
    SYS_execveat => Emulated(|p, _| p.execute(1));
    SYS_exit => Emulated(|p, [code, ..]| p.exit_thread(code as i32));
    SYS_exit_group => Emulated(|p, [code, ..]| p.exit_group(code as i32));
    SYS_wait4 => Emulated(|p, [id, status, options, usage, ..]| p.wait4(id as i32, status, options as i32, usage));
    SYS_waitid => Emulated(|p, [kind, id, info, options, ..]| p.waitid(kind as u32, id as i32, info, options as i32));
    SYS_getpid => Emulated(|p, _| p.reply_with_id(|p| p.thread().process));
    SYS_gettid => Emulated(|p, _| p.gettid());
    SYS_getppid => Emulated(|p, _| p.reply_with_id(|p| p.process().parent));
    SYS_getpgrp => Emulated(|p, _| p.reply_with_id(|p| p.process().group));
    SYS_getpgid => Emulated(|p, [id, ..]| Ok(p.process_by_id(id as i32)?.group as u64));
    SYS_getsid => Emulated(|p, [id, ..]| Ok(p.process_by_id(id as i32)?.session as u64));
    SYS_setpgid => Emulated(|p, [id, group, ..]| p.setpgid(id as i32, group as i32));
    SYS_setsid => Emulated(|p, _| p.setsid());
    SYS_set_tid_address => Emulated(|p, [address, ..]| p.set_tid_address(address));
    SYS_set_robust_list => Emulated(|p, [head, ..]| p.set_robust_list(head));
    SYS_pidfd_open => Emulated(|p, [id, flags, ..]| p.pidfd_open(id as i32, flags as i32));
    SYS_pidfd_send_signal => Emulated(|p, [fd, signal, ..]| {
        p.process_of_pidfd(fd as i32).and_then(|id| p.kill_call(id, signal as i32))
    });
    SYS_prctl => Emulated(|p, [option, argument, ..]| p.prctl(option as i32, argument));
    SYS_capget SYS_capset => Emulated(|p, [header, sets, ..]| p.capabilities(header, sets));
    SYS_getuid SYS_geteuid => Emulated(|p, _| p.pass().map(|user| p.visible_user(user as u32).into()));
    SYS_getgid SYS_getegid => Emulated(|p, _| p.pass().map(|group| p.visible_group(group as u32).into()));
    SYS_getresuid => Emulated(|p, [a, b, c, ..]| p.get_three_ids([a, b, c], |p, user| p.visible_user(user)));
    SYS_getresgid => Emulated(|p, [a, b, c, ..]| p.get_three_ids([a, b, c], |p, group| p.visible_group(group)));
    SYS_setuid SYS_setreuid SYS_setresuid => Emulated(|p, _| p.change_user());

    // System V shared memory.
    SYS_shmget => Emulated(|p, [key, size, flags, ..]| p.shmget(key as i32, size, flags as i32));
    SYS_shmat => Emulated(|p, [id, address, flags, ..]| p.shmat(id as u32, address, flags as i32));
    SYS_shmdt => Emulated(|p, [address, ..]| p.shmdt(address));
    SYS_shmctl => Emulated(|p, [id, command, to, ..]| p.shmctl(id as u32, command as i32, to));
    SYS_prlimit64 => Emulated(|p, arguments| p.pass_with_process_id(arguments));

    // Signals.
    SYS_rt_sigaction => Emulated(|p, [signal, action, ..]| p.sigaction(signal as i32, action));
    SYS_rt_sigpending => Emulated(|p, [to, ..]| p.sigpending(to));
    SYS_rt_sigsuspend => Emulated(|p, [mask, ..]| p.sigsuspend(mask));
    SYS_pause => Emulated(|p, _| p.sigsuspend(0));
    SYS_rt_sigtimedwait => Emulated(|p, [set, info, timeout, ..]| {
        p.sigtimedwait(set, info, Timeout::Timespec(timeout))
    });
    SYS_signalfd => Emulated(|p, [fd, set, ..]| p.signalfd(fd as i32, set, 0));
    SYS_signalfd4 => Emulated(|p, [fd, set, _, flags, ..]| p.signalfd(fd as i32, set, flags as i32));
    SYS_kill => Emulated(|p, [id, signal, ..]| p.kill_call(id as i32, signal as i32));
    SYS_tkill => Emulated(|p, [id, signal, ..]| p.kill_thread(id as i32, signal as i32));
    SYS_tgkill SYS_rt_tgsigqueueinfo => Emulated(|p, [_, id, signal, ..]| p.kill_thread(id as i32, signal as i32));
    SYS_rt_sigprocmask SYS_rt_sigreturn SYS_sigaltstack => Passed;

    // Descriptors.
    SYS_read => Emulated(|p, [fd, to, length, ..]| p.read(fd as i32, &[(to, length)]));
    SYS_readv => Emulated(|p, [fd, parts, count, ..]| p.read(fd as i32, &p.buffers(parts, count)?));
    SYS_write => Emulated(|p, [fd, from, length, ..]| p.write(fd as i32, &[(from, length)]));
    SYS_writev => Emulated(|p, [fd, parts, count, ..]| p.write(fd as i32, &p.buffers(parts, count)?));
    SYS_pread64 => Emulated(|p, [fd, to, length, ..]| p.read_file(fd as i32, &[(to, length)]));
    SYS_pwrite64 => Emulated(|p, [fd, from, length, at, ..]| p.write_file(fd as i32, &[(from, length)], Some(at)));
    SYS_preadv SYS_preadv2 => Emulated(|p, [fd, parts, count, ..]| p.read_file(fd as i32, &p.buffers(parts, count)?));
    SYS_pwritev SYS_pwritev2 => Emulated(|p, [fd, parts, count, at, ..]| {
        p.write_file(fd as i32, &p.buffers(parts, count)?, Some(at))
    });
    SYS_lseek => Emulated(|p, [fd, ..]| p.pass_for_files(&[fd], libc::ESPIPE));
    SYS_sendfile => Emulated(|p, [to, from, offset, count, ..]| p.sendfile(to, from, offset, count));
    SYS_tee => Emulated(|p, [from, to, ..]| p.pass_for_files(&[to, from], libc::EINVAL));
    SYS_copy_file_range SYS_splice => Emulated(|p, [from, source, to, target, count, _]| {
        p.copy_between_files((to, target), (from, source), count)
    });
    SYS_close => Emulated(|p, [fd, ..]| p.close(fd as i32));
    SYS_close_range => Emulated(|p, [first, last, flags, ..]| p.close_range(first as u32, last as u32, flags as u32));
    SYS_dup SYS_dup2 => Emulated(|p, [fd, ..]| p.duplicate(fd as i32, false));
    SYS_dup3 => Emulated(|p, [fd, _, flags, ..]| p.duplicate(fd as i32, flags != 0));
    SYS_fcntl => Emulated(|p, [fd, command, argument, ..]| p.fcntl(fd as i32, command as i32, argument));
    SYS_flock => Emulated(|p, [fd, operation, ..]| p.flock(fd, operation));
    SYS_ioctl => Emulated(|p, [fd, request, argument, ..]| p.ioctl(fd as i32, request as u32, argument));
    SYS_pipe => Emulated(|p, [to, ..]| p.pipe(to, 0));
    SYS_pipe2 => Emulated(|p, [to, flags, ..]| p.pipe(to, flags as i32));
    SYS_eventfd => Emulated(|p, [count, ..]| p.eventfd(count as u32, 0));
    SYS_eventfd2 => Emulated(|p, [count, flags, ..]| p.eventfd(count as u32, flags as i32));

    // Waiting for descriptors.
    SYS_poll => Emulated(|p, [fds, count, millis, ..]| p.poll(fds, count, Timeout::Millis(millis as i32), 0));
    SYS_ppoll => Emulated(|p, [fds, count, timeout, mask, ..]| p.poll(fds, count, Timeout::Timespec(timeout), mask));
    SYS_select => Emulated(|p, [count, r, w, e, timeout, _]| {
        p.select(count as i32, [r, w, e], Timeout::Timeval(timeout), 0)
    });
    SYS_pselect6 => Emulated(|p, [count, r, w, e, timeout, mask]| {
        p.select(count as i32, [r, w, e], Timeout::Timespec(timeout), mask)
    });
    SYS_epoll_create => Emulated(|p, _| p.epoll_create(0));
    SYS_epoll_create1 => Emulated(|p, [flags, ..]| p.epoll_create(flags as i32));
    SYS_epoll_ctl => Emulated(|p, [epoll, operation, fd, event, ..]| {
        p.epoll_ctl(epoll as i32, operation as i32, fd as i32, event)
    });
    SYS_epoll_wait => Emulated(|p, [fd, to, most, millis, ..]| {
        p.epoll_wait(fd as i32, (to, most as i32), Timeout::Millis(millis as i32), 0)
    });
    SYS_epoll_pwait => Emulated(|p, [fd, to, most, millis, mask, _]| {
        p.epoll_wait(fd as i32, (to, most as i32), Timeout::Millis(millis as i32), mask)
    });
    SYS_epoll_pwait2 => Emulated(|p, [fd, to, most, timeout, mask, _]| {
        p.epoll_wait(fd as i32, (to, most as i32), Timeout::Timespec(timeout), mask)
    });

    // Sockets.
    SYS_socket => Emulated(|p, [family, kind, ..]| p.socket(family as i32, kind as i32));
    SYS_socketpair => Emulated(|p, [_, kind, _, to, ..]| p.socketpair(kind as i32, to));
    SYS_bind => Emulated(|p, [fd, address, length, ..]| p.bind(fd as i32, (address, length)));
    SYS_listen => Emulated(|p, [fd, ..]| p.listen(fd as i32));
    SYS_accept => Emulated(|p, [fd, address, length, ..]| p.accept(fd as i32, (address, length), 0));
    SYS_accept4 => Emulated(|p, [fd, address, length, flags, ..]| p.accept(fd as i32, (address, length), flags as i32));
    SYS_connect => Emulated(|p, [fd, address, length, ..]| p.connect(fd as i32, (address, length)));
    SYS_shutdown => Emulated(|p, [fd, how, ..]| p.shutdown(fd as i32, how as i32));
    SYS_getsockname => Emulated(|p, [fd, address, length, ..]| p.socket_name(fd as i32, (address, length), false));
    SYS_getpeername => Emulated(|p, [fd, address, length, ..]| p.socket_name(fd as i32, (address, length), true));
    SYS_setsockopt => Emulated(|p, [fd, level, name, value, length, _]| {
        p.setsockopt(fd as i32, (level as i32, name as i32), (value, length))
    });
    SYS_getsockopt => Emulated(|p, [fd, level, name, value, length, _]| {
        p.getsockopt(fd as i32, (level as i32, name as i32), (value, length))
    });
    SYS_sendto => Emulated(|p, [fd, from, length, flags, address, size]| {
        p.send(fd as i32, &[(from, length)], flags as i32, (address, size))
    });
    SYS_recvfrom => Emulated(|p, [fd, to, length, flags, address, size]| {
        p.recv(fd as i32, &[(to, length)], flags as i32, (address, size))
    });
    SYS_sendmsg => Emulated(|p, [fd, message, flags, ..]| p.sendmsg(fd as i32, message, flags as i32));
    SYS_recvmsg => Emulated(|p, [fd, message, flags, ..]| p.recvmsg(fd as i32, message, flags as i32));
    SYS_sendmmsg => Emulated(|p, [fd, messages, _, flags, ..]| {
        p.first_message(messages, |p| p.sendmsg(fd as i32, messages, flags as i32))
    });
    SYS_recvmmsg => Emulated(|p, [fd, messages, _, flags, ..]| {
        p.first_message(messages, |p| p.recvmsg(fd as i32, messages, flags as i32))
    });

    // Files.
    SYS_open => Emulated(|p, [path, flags, mode, ..]| p.open(CWD, path, flags as i32, mode));
    SYS_openat => Emulated(|p, [folder, path, flags, mode, ..]| p.open(folder, path, flags as i32, mode));
    SYS_creat => Emulated(|p, [path, mode, ..]| {
        p.open(CWD, path, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, mode)
    });
    SYS_mkdir => Emulated(|p, [path, mode, ..]| p.mkdir(CWD, path, mode));
    SYS_mkdirat => Emulated(|p, [folder, path, mode, ..]| p.mkdir(folder, path, mode));
    SYS_stat => Emulated(|p, [path, to, ..]| p.stat(CWD, path, to, 0));
    SYS_lstat => Emulated(|p, [path, to, ..]| p.stat(CWD, path, to, AT_SYMLINK_NOFOLLOW as u64));
    SYS_fstat => Emulated(|p, [fd, to, ..]| p.stat(fd, 0, to, libc::AT_EMPTY_PATH as u64));
    SYS_newfstatat => Emulated(|p, [folder, path, to, flags, ..]| p.stat(folder, path, to, flags));
    SYS_statfs => Emulated(|p, [_, to, ..]| p.statfs(&[0], to));
    SYS_fstatfs => Emulated(|p, [_, to, ..]| p.statfs(&[], to));
    SYS_getdents64 => Emulated(|p, [fd, to, ..]| p.list_folder(fd, to));
    SYS_getcwd => Emulated(|p, [to, length, ..]| p.getcwd(to, length));
    SYS_readlink => Emulated(|p, [path, to, length, ..]| p.readlink(CWD, path, (to, length)));
    SYS_readlinkat => Emulated(|p, [folder, path, to, length, ..]| p.readlink(folder, path, (to, length)));
    SYS_fsync SYS_fdatasync => Emulated(|p, [fd, ..]| p.fsync(fd as i32));
    SYS_msync => Emulated(|p, [address, length, flags, ..]| p.msync(address, length, flags as i32));
    SYS_sync => Emulated(|p, _| p.sync_everything(None));
    SYS_syncfs => Emulated(|p, [fd, ..]| p.sync_everything(Some(fd as i32)));
    SYS_sync_file_range => Emulated(|p, [fd, start, length, flags, ..]| {
        p.sync_file_range(fd as i32, (start, length), flags as u32)
    });
    SYS_ftruncate => Emulated(|p, [fd, length, ..]| p.ftruncate(fd as i32, length));
    SYS_fallocate => Emulated(|p, [fd, mode, start, length, ..]| p.fallocate(fd as i32, mode, (start, length)));
    SYS_mmap => Emulated(|p, arguments| p.mmap(arguments));
    SYS_truncate => Emulated(|p, [path, length, ..]| p.truncate(CWD, path, length));
    SYS_utime SYS_utimes => Emulated(|p, [path, ..]| p.set_times(CWD, (0, path)));
    SYS_futimesat SYS_utimensat => Emulated(|p, [folder, path, ..]| p.set_times(folder, (1, path)));
    SYS_access SYS_chdir SYS_chmod SYS_chown SYS_lchown SYS_getxattr SYS_lgetxattr SYS_listxattr SYS_llistxattr
        SYS_setxattr SYS_lsetxattr SYS_removexattr SYS_lremovexattr => PassedWithPath(0);
    SYS_faccessat SYS_faccessat2 SYS_fchmodat SYS_fchmodat2 SYS_fchownat => PassedWithPath(1);
    SYS_mknod => MakesFile(&[0]);
    SYS_mknodat => MakesFile(&[1]);
    SYS_symlink => MakesFile(&[0, 1]);
    SYS_symlinkat => MakesFile(&[0, 2]);
    SYS_rmdir SYS_unlink => ChangesNames(&[0]);
    SYS_unlinkat => ChangesNames(&[1]);
    SYS_link => Links(&[0, 1]);
    SYS_linkat => Links(&[1, 3]);
    SYS_rename => ChangesNames(&[0, 1]);
    SYS_renameat SYS_renameat2 => ChangesNames(&[1, 3]);
    SYS_fadvise64 SYS_fchdir SYS_fchmod SYS_fchown SYS_fgetxattr SYS_flistxattr SYS_fremovexattr
        SYS_fsetxattr SYS_memfd_create SYS_readahead SYS_umask => Passed;
    SYS_inotify_init => Emulated(|p, _| p.inotify_init(0));
    SYS_inotify_init1 => Emulated(|p, [flags, ..]| p.inotify_init(flags as i32));
    SYS_inotify_add_watch => Emulated(|p, [fd, path, events, ..]| p.inotify_add_watch(fd as i32, path, events as u32));
    SYS_inotify_rm_watch => Emulated(|p, [fd, watch, ..]| p.inotify_rm_watch(fd as i32, watch as i32));

    // The machine.
    SYS_uname => Emulated(|p, [to, ..]| p.uname(to));
    SYS_sysinfo => Emulated(|p, [to, ..]| p.sysinfo(to));
    SYS_getrusage => Emulated(|p, [_, to, ..]| p.getrusage(to));
    SYS_times => Emulated(|p, [to, ..]| p.times(to));
    SYS_getcpu => Emulated(|p, [processor, node, ..]| p.getcpu([processor, node]));
    SYS_sched_getaffinity => Emulated(|p, [id, _, to, ..]| p.check_id(id).and_then(|_| p.store(to, &[1])).map(|_| 8));
    SYS_sched_getparam => Emulated(|p, [id, to, ..]| p.check_id(id).and_then(|_| p.store_bytes(to, &[0; 4])));
    SYS_sched_rr_get_interval => Emulated(|p, [_, to, ..]| p.store(to, &[0, 0]));
    SYS_getpriority => Emulated(|_, _| Ok(20));
    SYS_sched_getscheduler SYS_sched_setaffinity SYS_sched_setparam SYS_sched_setscheduler
        => Emulated(|p, [id, ..]| p.free(p.check_id(id)));
    SYS_setpriority SYS_ioprio_get SYS_ioprio_set SYS_timer_getoverrun => Ignored;
    // The copy of a saved process could not get its heap's end back. The C library then uses `mmap`.
    SYS_brk => Emulated(|p, _| if p.is_sealed() { p.free(Ok(0)) } else { p.pass() });
    SYS_arch_prctl SYS_madvise SYS_membarrier SYS_mincore SYS_mlock SYS_mlock2 SYS_mlockall
        SYS_mprotect SYS_mremap SYS_munlock SYS_munlockall SYS_munmap SYS_pkey_alloc SYS_pkey_free SYS_pkey_mprotect
        SYS_getgroups
        SYS_getrlimit SYS_setrlimit SYS_setgid SYS_setgroups SYS_setregid SYS_setresgid
        SYS_setfsgid SYS_setfsuid SYS_sched_get_priority_max SYS_sched_get_priority_min
        => Passed;

    SYS_clone3 SYS_statx SYS_openat2 SYS_rseq SYS_io_uring_setup SYS_io_setup
        SYS_get_mempolicy SYS_set_mempolicy SYS_mbind SYS_move_pages SYS_sched_getattr SYS_sched_setattr SYS_kcmp
        SYS_name_to_handle_at SYS_landlock_create_ruleset SYS_perf_event_open SYS_keyctl SYS_add_key SYS_request_key
        SYS_userfaultfd SYS_bpf SYS_seccomp => Absent(ENOSYS);
    SYS_adjtimex SYS_chroot SYS_clock_adjtime SYS_clock_settime SYS_settimeofday SYS_sethostname SYS_syslog
        => Absent(EPERM);
    SYS__sysctl SYS_acct SYS_afs_syscall SYS_delete_module SYS_epoll_ctl_old SYS_epoll_wait_old
        SYS_fanotify_init SYS_fanotify_mark SYS_finit_module SYS_fsconfig SYS_fsmount SYS_fsopen SYS_fspick
        SYS_get_robust_list SYS_get_thread_area SYS_getdents SYS_getpmsg SYS_init_module SYS_io_cancel SYS_io_destroy
        SYS_io_getevents SYS_io_submit SYS_io_uring_enter SYS_io_uring_register SYS_ioperm SYS_iopl SYS_kexec_file_load
        SYS_kexec_load SYS_landlock_add_rule SYS_landlock_restrict_self SYS_lookup_dcookie SYS_memfd_secret
        SYS_migrate_pages SYS_modify_ldt SYS_mount SYS_mount_setattr SYS_move_mount SYS_mq_getsetattr SYS_mq_notify
        SYS_mq_open SYS_mq_timedreceive SYS_mq_timedsend SYS_mq_unlink SYS_msgctl SYS_msgget SYS_msgrcv SYS_msgsnd
        SYS_nfsservctl SYS_open_by_handle_at SYS_open_tree SYS_personality SYS_pidfd_getfd SYS_pivot_root
        SYS_process_madvise SYS_process_mrelease SYS_process_vm_readv SYS_process_vm_writev SYS_ptrace SYS_putpmsg
        SYS_quotactl SYS_quotactl_fd SYS_reboot SYS_remap_file_pages SYS_restart_syscall SYS_rt_sigqueueinfo
        SYS_security SYS_semctl SYS_semget SYS_semop SYS_semtimedop
        SYS_set_thread_area SYS_setdomainname SYS_setns
        SYS_swapoff SYS_swapon SYS_sysfs SYS_tuxcall SYS_umount2 SYS_unshare SYS_uselib SYS_ustat
        SYS_vhangup SYS_vmsplice SYS_vserver => Refused;
}
