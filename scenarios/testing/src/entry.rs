//! The two forms of application that [`Trials::app`] takes.
//!
//! With a plain `Fn(A) -> T` bound, `|ctx| async move { ctx.producer() … }` would need a type annotation. So the parameter's type
//! is written as a projection that always equals `A`. The compiler evaluates it when it meets a closure. If `A` is still unknown
//! then, it prefers the trait object's own bound to the blanket impl, and infers `Context`. The programs in
//! `tests/compatibility` stop compiling if a new compiler infers otherwise.

use std::marker::PhantomData;

use tribunal_app::{Context, Outcome};
use tribunal_common::Obs;
use tribunal_contract::Machine;
use tribunal_protocol::Message;

use super::Trials;

/// An async function of a [`Context`], or a function from the number of earlier starts to a state machine.
#[diagnostic::on_unimplemented(
    note = "an application is an `async fn(Context)`, or a `fn(u32)` that returns a `Machine`"
)]
pub trait Entry<A, T>: Fn(<() as ContextByDefault<A>>::Is) -> T {
    type Form;

    fn add_to(self, trials: Trials, name: &str) -> Trials;
}

impl<F, T> Entry<Context, T> for F
where
    F: Fn(Context) -> T + Send + Sync + 'static,
    T: Future<Output: Outcome> + 'static,
{
    type Form = T;

    fn add_to(self, trials: Trials, name: &str) -> Trials {
        trials.function(name, self)
    }
}

impl<F, M> Entry<u32, M> for F
where
    F: Fn(u32) -> M + Send + Sync + 'static,
    M: Machine<Msg = Message, Input = (), Obs = Obs> + 'static,
{
    type Form = StateMachine<M>;

    fn add_to(self, trials: Trials, name: &str) -> Trials {
        trials.machine(name, self)
    }
}

/// The parameter and result of an application as one type, because callers may write `app::<T>` with their future's type.
pub trait Form {
    type Argument;
    type Result;
}

impl<T: Future> Form for T {
    type Argument = Context;
    type Result = T;
}

pub struct StateMachine<M>(PhantomData<M>);

impl<M> Form for StateMachine<M> {
    type Argument = u32;
    type Result = M;
}

pub trait ContextByDefault<A> {
    type Is;
}

impl<A> ContextByDefault<A> for ()
where
    dyn Identity<Context, Is = Context>: Identity<A, Is = A>,
{
    type Is = A;
}

pub trait Identity<A> {
    type Is;
}

impl<S: ?Sized, A> Identity<A> for S {
    type Is = A;
}
