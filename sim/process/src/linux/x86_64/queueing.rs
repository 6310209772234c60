//! The machine code of `queued_calls.rs`.
#![allow(unsafe_code, reason = "the code is only copied into programs, and never runs in this process")]

use crate::linux::schedule::CALL;
use crate::linux::shared_page::{DATA, QUEUE, QUEUED_CALL, QUEUED_CALLS, QUEUEING_CODE, START};

/// The offset of the code for `epoll_ctl`. That for a wake-up comes first.
const EPOLL_CTL: u64 = 0xc0;
const LENGTH: usize = 0x100;

/// The end of glibc's `__lll_lock_wake` and the beginning of its `epoll_ctl`, each with its replacement.
pub(in crate::linux) fn queueing_patches() -> [([u8; 16], Vec<u8>); 2] {
    // movabs rax, CODE; jmp rax, or call rax; nop
    let to = |offset: u64, how: &[u8]| {
        [b"\x48\xb8", &(START + QUEUEING_CODE + offset).to_ne_bytes()[..], how, &[0x90; 4]].concat()
    };
    [
        // xor r10d, r10d; mov edx, 1; mov eax, SYS_futex; syscall; ret
        (*b"\x45\x31\xd2\xba\x01\0\0\0\xb8\xca\0\0\0\x0f\x05\xc3", to(0, b"\xff\xe0")),
        // mov r10, rcx; mov eax, SYS_epoll_ctl; syscall; cmp rax, -4095
        (*b"\x49\x89\xca\xb8\xe9\0\0\0\x0f\x05\x48\x3d\x01\xf0\xff\xff", to(EPOLL_CTL, b"\xff\xd0")),
    ]
}

// The routine at label 2 stands for a `syscall` instruction, and changes the same registers. It moves the clock as a stop would.
std::arch::global_asm!(
    ".pushsection .rodata",
    ".global tribunal_queueing_code",
    ".hidden tribunal_queueing_code",
    "tribunal_queueing_code:",
    "xor r10d, r10d",
    "mov edx, 1",
    "mov eax, {futex}",
    "cmp esi, {wake}",
    "jne 4f",
    "2:",
    "movabs r11, {data}",
    "mov rcx, [r11 + {queue} + 8]",
    "cmp rcx, [r11 + {queue}]",
    "jae 4f",
    "mov rcx, [r11 + {queue} + 16]",
    "add rcx, {call}",
    "cmp [r11], rcx",
    "jae 4f",
    "mov [r11], rcx",
    "mov [r11 + {queue} + 16], rcx",
    "mov qword ptr [r11 + 16], {call} - 1",
    "imul rcx, [r11 + {queue} + 8], {queued_call}",
    "inc qword ptr [r11 + {queue} + 8]",
    "lea r11, [r11 + rcx + {queued_calls}]",
    "mov [r11], rax",
    "mov [r11 + 8], rdi",
    "mov [r11 + 16], rsi",
    "mov [r11 + 24], rdx",
    "test r10, r10",
    "jz 3f",
    "mov rax, [r10]",
    "mov [r11 + 32], rax",
    "mov eax, [r10 + 8]",
    "mov [r11 + 40], eax",
    "3:",
    "xor eax, eax",
    "ret",
    "4:",
    "syscall",
    "ret",
    ".org tribunal_queueing_code + {of_epoll_ctl}",
    "mov r10, rcx",
    "mov eax, {epoll_ctl}",
    "call 2b",
    "cmp rax, -4095",
    "ret",
    ".org tribunal_queueing_code + {length}",
    ".popsection",
    futex = const libc::SYS_futex,
    wake = const libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG,
    data = const DATA,
    queue = const QUEUE,
    call = const CALL,
    queued_call = const QUEUED_CALL,
    queued_calls = const QUEUED_CALLS,
    of_epoll_ctl = const EPOLL_CTL,
    epoll_ctl = const libc::SYS_epoll_ctl,
    length = const LENGTH,
);

// SAFETY: the assembly above defines the symbol with this size, in a read-only section.
unsafe extern "C" {
    safe static tribunal_queueing_code: [u8; LENGTH];
}

pub(in crate::linux) fn queueing_code() -> &'static [u8] {
    &tribunal_queueing_code
}
