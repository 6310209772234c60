//! All that depends on the architecture: registers and machine code.

use super::calls::Arguments;
use super::shared_page::{CODE_START, DATA, READING};

/// The `e_machine` of an ELF file, and the machine that `uname` names.
pub(super) const ELF_MACHINE: u16 = 62;
pub(super) const MACHINE: &str = "x86_64";
/// `syscall`, then `int3`.
pub(super) const CALL_AND_TRAP: u64 = 0xcc_05_0f;
const CALL_LENGTH: u64 = 2;
/// The size of a `struct epoll_event`, which is packed only here. Its data is the last eight bytes.
pub(super) const EPOLL_EVENT: usize = 12;
/// The most bytes that the vector registers take, or a signal's frame with them, and their number for `PTRACE_GETREGSET`.
pub(super) const SIGNAL_FRAME: usize = 12 << 10;
pub(super) const VECTOR_REGISTERS: usize = 0x202;
/// The code segment of a 64-bit program.
const CODE_SEGMENT: u64 = 0x33;
/// The flags that arithmetic sets.
const STATUS_FLAGS: u64 = 0x8d5;

/// The address of a thread's next instruction, and the general registers that a loop can change.
pub(super) type LoopState = [u64; 18];

/// Whether single-stepping leaves the instruction that begins so as it is. `syscall` and `pushf` would see the trap flag, and
/// `int3` raises the same signal.
pub(super) fn can_step(code: &[u8]) -> bool {
    !matches!(code, [0x0f, 0x05, ..] | [0x9c | 0xcc, ..])
}

#[derive(Clone, Copy)]
pub(super) struct Registers(pub(super) libc::user_regs_struct);

pub(super) type RegisterWords = [u64; size_of::<libc::user_regs_struct>() / 8];

macro_rules! conversions {
    ($($field:ident)*) => {
        pub(super) fn words(&self) -> RegisterWords {
            [$(self.0.$field),*]
        }

        pub(super) fn from_words([$($field),*]: RegisterWords) -> Registers {
            Registers(libc::user_regs_struct { $($field),* })
        }
    };
}

impl Registers {
    conversions!(r15 r14 r13 r12 rbp rbx r11 r10 r9 r8 rax rcx rdx rsi rdi orig_rax rip cs eflags rsp ss fs_base gs_base ds es fs gs);

    /// The number of the system call that the thread has entered.
    pub(super) fn number(&self) -> i64 {
        self.0.orig_rax as i64
    }

    pub(super) fn arguments(&self) -> Arguments {
        [self.0.rdi, self.0.rsi, self.0.rdx, self.0.r10, self.0.r8, self.0.r9]
    }

    pub(super) fn result(&self) -> i64 {
        self.0.rax as i64
    }

    pub(super) fn instruction(&self) -> u64 {
        self.0.rip
    }

    pub(super) fn stack(&self) -> u64 {
        self.0.rsp
    }

    pub(super) fn loop_state(&self) -> LoopState {
        let r = &self.0;
        let flags = r.eflags & STATUS_FLAGS;
        [
            r.rip, flags, r.rax, r.rbx, r.rcx, r.rdx, r.rsi, r.rdi, r.rbp, r.rsp, r.r8, r.r9, r.r10, r.r11, r.r12,
            r.r13, r.r14, r.r15,
        ]
    }

    pub(super) fn is_of_64_bit_program(&self) -> bool {
        self.0.cs == CODE_SEGMENT
    }

    /// The same with another call, for a thread that has entered one or stands before a `syscall` instruction.
    pub(super) fn calling(mut self, number: i64, arguments: Arguments) -> Registers {
        (self.0.orig_rax, self.0.rax) = (number as u64, number as u64);
        self.with_arguments(arguments)
    }

    pub(super) fn with_arguments(mut self, arguments: Arguments) -> Registers {
        [self.0.rdi, self.0.rsi, self.0.rdx, self.0.r10, self.0.r8, self.0.r9] = arguments;
        self
    }

    /// The same, set back to the `syscall` instruction.
    pub(super) fn before_call(mut self) -> Registers {
        (self.0.rip, self.0.rax, self.0.orig_rax) = (self.0.rip - CALL_LENGTH, self.0.orig_rax, u64::MAX);
        self
    }

    /// The same before a `syscall` instruction in the vDSO, which a trap follows.
    pub(super) fn at_bare_call(mut self) -> Registers {
        self.0.rip = CODE_START + BARE_CALL;
        self
    }

    /// The same before another call in the vDSO, in place of any that it has entered.
    pub(super) fn before_bare_call(mut self, number: i64) -> Registers {
        (self.0.rip, self.0.rax, self.0.orig_rax) = (CODE_START + BARE_CALL, number as u64, u64::MAX);
        self
    }

    /// The same on no stack, so that Linux lets it replace the one for signals.
    pub(super) fn without_stack(mut self) -> Registers {
        self.0.rsp = 0;
        self
    }

    /// The same at the start of a function, on a part of the stack that the interrupted code does not use.
    pub(super) fn entering(mut self, function: u64) -> Registers {
        (self.0.rip, self.0.rsp) = (function, (self.0.rsp - 1_024) / 16 * 16 - 8);
        self.returning(0)
    }

    /// The same with the result of its call. Linux skips a call whose number is -1.
    pub(super) fn returning(mut self, result: i64) -> Registers {
        (self.0.rax, self.0.orig_rax) = (result as u64, u64::MAX);
        self
    }

    /// The same after the instruction that `code` begins with, if that reads the time stamp counter.
    pub(super) fn after_counter_reading(mut self, code: &[u8], counter: u64) -> Option<Registers> {
        match code {
            // rdtsc
            [0x0f, 0x31, ..] => self.0.rip += 2,
            // rdtscp, which also reads the number of the processor
            [0x0f, 0x01, 0xf9, ..] => (self.0.rip, self.0.rcx) = (self.0.rip + 3, 0),
            _ => return None,
        }
        (self.0.rax, self.0.rdx) = (counter & u64::from(u32::MAX), counter >> 32);
        Some(self)
    }
}

/// An argument of a C function.
#[derive(Clone, Copy)]
pub(super) enum Operand {
    Number(u64),
    /// The result of the earlier call with this index.
    Result(u8),
    /// The address of 128 free bytes.
    Space,
    /// This address, after the result of the earlier call with this index has been stored in its second word.
    Holding(u64, u8),
}

/// `int3`.
pub(super) const TRAP: &[u8] = b"\xcc";
/// The system call `pause`, again and again.
pub(super) const WAIT_FOR_EVER: &[u8] = b"\xb8\x22\0\0\0\x0f\x05\xeb\xf7";

/// The beginning of a function that calls up to twelve others by their addresses, each with up to four arguments.
pub(super) fn calling_code(calls: &[(u64, Vec<Operand>)]) -> Vec<u8> {
    // sub rsp, 248
    let mut code = b"\x48\x81\xec\xf8\0\0\0".to_vec();
    for (index, (function, operands)) in (0..).zip(calls) {
        // The numbers of rdi, rsi, rdx and rcx, and that of rax.
        for (register, operand) in [7, 6, 2, 1].into_iter().zip(operands).chain([(0, &Operand::Number(*function))]) {
            match operand {
                Operand::Number(number) => code.extend([0x48, 0xb8 + register].into_iter().chain(number.to_le_bytes())),
                Operand::Result(earlier) => code.extend([0x48, 0x8b, 0x44 | register << 3, 0x24, 8 * earlier]),
                Operand::Space => code.extend([0x48, 0x8d, 0x44 | register << 3, 0x24, 96]),
                Operand::Holding(address, earlier) => {
                    code.extend([0x48, 0xb8 + register].into_iter().chain(address.to_le_bytes()));
                    // mov r11, [rsp + 8 * earlier]; mov [register + 8], r11
                    code.extend([0x4c, 0x8b, 0x5c, 0x24, 8 * earlier, 0x4c, 0x89, 0x58 | register, 8]);
                }
            }
        }
        // call rax; mov [rsp + 8 * index], rax
        code.extend([0xff, 0xd0, 0x48, 0x89, 0x44, 0x24, 8 * index]);
    }
    code
}

/// The arguments of `clone`, whose order differs between architectures.
pub(super) struct CloneArguments {
    pub(super) flags: u64,
    pub(super) stack: u64,
    /// The addresses for the new id in the parent and in the child.
    pub(super) parent_id: u64,
    pub(super) child_id: u64,
    pub(super) thread_storage: u64,
}

impl CloneArguments {
    pub(super) fn of([flags, stack, parent_id, child_id, thread_storage, _]: Arguments) -> CloneArguments {
        CloneArguments { flags, stack, parent_id, child_id, thread_storage }
    }

    pub(super) fn with_flags(&self, flags: u64) -> Arguments {
        [flags, self.stack, self.parent_id, self.child_id, self.thread_storage, 0]
    }
}

/// The functions of the vDSO, each with its offset in [`clock_code`].
pub(super) const CLOCK_FUNCTIONS: [(&str, u64); 3] =
    [("__vdso_clock_gettime", 0x80), ("__vdso_gettimeofday", 0xc0), ("__vdso_time", 0x100)];
/// The offset of a `syscall` instruction that belongs to no function. A trap follows it.
const BARE_CALL: u64 = 0x138;
/// The offset of the code that replaces [`SYSCALL_FUNCTION`].
const REPLACED_FUNCTION: u64 = 0x140;
const CLOCK_CODE: usize = 0x180;

/// The beginning of glibc's function `syscall`: it moves seven arguments into their registers, and makes the call.
pub(super) const SYSCALL_FUNCTION: &[u8] =
    b"\x48\x89\xf8\x48\x89\xf7\x48\x89\xd6\x48\x89\xca\x4d\x89\xc2\x4d\x89\xc8\x4c\x8b\x4c\x24\x08\x0f\x05";

/// The same with a jump to its replacement, which gets the address of the `syscall` instruction in r11.
pub(super) fn jump_to_syscall_function() -> Vec<u8> {
    // lea r11, [rip + 16]; movabs rax, REPLACEMENT; jmp rax
    let jump =
        [&b"\x4c\x8d\x1d\x10\0\0\0\x48\xb8"[..], &(CODE_START + REPLACED_FUNCTION).to_ne_bytes(), b"\xff\xe0"].concat();
    [&jump, &SYSCALL_FUNCTION[jump.len()..]].concat()
}

#[allow(unsafe_code, reason = "the code is only copied into programs, and never runs in this process")]
mod assembly {
    use super::{BARE_CALL, CLOCK_CODE, DATA, READING, REPLACED_FUNCTION};

    // The first routine takes a clock in r9d. It returns seconds in rax and nanoseconds in rdx, or sets the sign flag if
    // the reading needs a system call: for a clock of processor time, or when the thread has used up its readings.
    std::arch::global_asm!(
        ".pushsection .rodata",
        ".global tribunal_clock_code",
        ".hidden tribunal_clock_code",
        "tribunal_clock_code:",
        "2:",
        "cmp r9d, 7",
        "ja 4f",
        "mov eax, 0xf3",
        "bt eax, r9d",
        "jnc 4f",
        "movabs r8, {data}",
        "sub qword ptr [r8 + 16], 1",
        "js 4f",
        "add qword ptr [r8], {reading}",
        "mov rcx, [r8 + 32]",
        "mov eax, 0x21",
        "bt eax, r9d",
        "cmovc rcx, [r8 + 8]",
        "mov rax, [r8]",
        "add rax, rcx",
        "xor edx, edx",
        "mov ecx, 1000000000",
        "div rcx",
        "xor ecx, ecx",
        "ret",
        "4:",
        "or ecx, -1",
        "ret",
        "5:",
        "syscall",
        "ret",
        ".org tribunal_clock_code + 0x80",
        "mov r9d, edi",
        "call 2b",
        "js 6f",
        "mov [rsi], rax",
        "mov [rsi + 8], rdx",
        "xor eax, eax",
        "ret",
        "6:",
        "mov eax, {clock_gettime}",
        "jmp 5b",
        ".org tribunal_clock_code + 0xc0",
        "test rdi, rdi",
        "jz 7f",
        "xor r9d, r9d",
        "call 2b",
        "js 7f",
        "mov [rdi], rax",
        "mov eax, edx",
        "xor edx, edx",
        "mov ecx, 1000",
        "div ecx",
        "mov [rdi + 8], rax",
        "xor eax, eax",
        "ret",
        "7:",
        "mov eax, {gettimeofday}",
        "jmp 5b",
        ".org tribunal_clock_code + 0x100",
        "xor r9d, r9d",
        "call 2b",
        "js 9f",
        "test rdi, rdi",
        "jz 8f",
        "mov [rdi], rax",
        "8:",
        "ret",
        "9:",
        "mov eax, {time}",
        "jmp 5b",
        ".org tribunal_clock_code + {bare_call}",
        "syscall",
        "int3",
        ".org tribunal_clock_code + {replaced_function}",
        "cmp edi, {gettid}",
        "jne 3f",
        "movabs rax, {data}",
        "mov rax, [rax + 24]",
        "ret",
        "3:",
        "mov rax, rdi",
        "mov rdi, rsi",
        "mov rsi, rdx",
        "mov rdx, rcx",
        "mov r10, r8",
        "mov r8, r9",
        "mov r9, [rsp + 8]",
        "jmp r11",
        ".org tribunal_clock_code + {length}",
        ".popsection",
        bare_call = const BARE_CALL,
        replaced_function = const REPLACED_FUNCTION,
        gettid = const libc::SYS_gettid,
        data = const DATA,
        reading = const READING,
        length = const CLOCK_CODE,
        clock_gettime = const libc::SYS_clock_gettime,
        gettimeofday = const libc::SYS_gettimeofday,
        time = const libc::SYS_time,
    );

    // SAFETY: the assembly above defines the symbol with this size, in a read-only section.
    unsafe extern "C" {
        pub(super) safe static tribunal_clock_code: [u8; CLOCK_CODE];
    }
}

/// The code with which programs read the simulated clock.
pub(super) fn clock_code() -> &'static [u8] {
    &assembly::tribunal_clock_code
}
