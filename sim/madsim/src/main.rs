//! The `tribunal` command line, with madsim as its default world.

#[cfg(not(madsim))]
compile_error!("this program needs madsim's simulator: run it as `cargo madsim`");

#[global_allocator]
static ALLOCATOR: tribunal::ExitOnFailure<std::alloc::System> = tribunal::ExitOnFailure(std::alloc::System);

fn main() -> std::process::ExitCode {
    let worlds = tribunal::commands::Worlds { madsim: Some(&tribunal_madsim::Madsim), ..Default::default() };
    tribunal::commands::main(worlds)
}
