"""Tests paths.py on two versions of a small crate, which has a module for each case."""

import subprocess
import tempfile
import unittest
from functools import cache
from pathlib import Path

import paths
from workspace import Workspace

# Each case has its source in the release, its source now, and the differences after the path of its module.
CASES: dict[str, tuple[str, str, list[str]]] = {
    "field": ("pub struct A { pub x: u8 }", "pub struct A { pub x: u8, pub y: u16 }", ["A has gained field y: u16"]),
    "tuple_field": ("pub struct A(pub u8);", "pub struct A(pub u8, pub u8);", ["A has gained field 1: u8"]),
    "hidden_field": (
        "pub struct A { pub x: u8 }",
        "pub struct A { pub x: u8, #[doc(hidden)] pub y: u8 }",
        ["A has gained field y: u8"],
    ),
    "variant": ("pub enum A { X }", "pub enum A { X, Y(u8) }", ["A has gained variant Y"]),
    "variant_field": ("pub enum A { X { a: u8 } }", "pub enum A { X { a: u8, b: u8 } }", ["A has gained field X.b: u8"]),
    "variant_form": ("pub enum A { X }", "pub enum A { X {} }", ["A has changed variant X to `with named fields`"]),
    "private_field": ("pub struct A { pub x: u8 }", "pub struct A { pub x: u8, y: u8 }", ["A no longer has exhaustive fields"]),
    "private_tuple_field": ("pub struct A(pub u8);", "pub struct A(pub u8, u8);", ["A no longer has exhaustive fields"]),
    "marked_struct": ("pub struct A;", "#[non_exhaustive] pub struct A;", ["A no longer has exhaustive fields"]),
    "marked_enum": ("pub enum A { X }", "#[non_exhaustive] pub enum A { X }", ["A no longer has exhaustive variants"]),
    "marked_variant": ("pub enum A { X }", "pub enum A { #[non_exhaustive] X }", ["A no longer has exhaustive fields of X"]),
    "field_type": ("pub struct A { pub x: u8, y: u8 }", "pub struct A { pub x: u16 }", ["A has changed field x to `u16`"]),
    "argument": ("pub fn f(_: u8) {}", "pub fn f(_: u8, _: bool) {}", ["f() has changed definition to `fn(u8, bool)`"]),
    "bound": (
        "pub fn f<T>(_: T) {}",
        "pub fn f<T: Send>(_: T) {}",
        ["f() has changed definition to `fn<T0>(T0) where T0: Send`"],
    ),
    "receiver": (
        "pub struct A; impl A { pub fn f(&self) {} }",
        "pub struct A; impl A { pub fn f(&mut self) {} }",
        ["A has changed f() to `fn(self: &mut A)`"],
    ),
    "const_fn": ("pub const fn f() {}", "pub fn f() {}", ["f() has lost `const` of definition"]),
    "namesake": (
        "pub struct A; pub mod b { pub struct A; } pub fn f(_: A) {}",
        "pub struct A; pub mod b { pub struct A; } pub fn f(_: b::A) {}",
        ["f() has changed definition to `fn({tribunal::namesake::b::A})`"],
    ),
    "split": (
        "pub struct A; pub use A as B;",
        "pub struct A; pub struct B;",
        ["B is no longer the same type as tribunal::split::A"],
    ),
    "required": ("pub trait A {}", "pub trait A { fn f(&self); fn g(&self) {} }", ["A requires f()"]),
    "lost_default": ("pub trait A { fn f(&self) {} }", "pub trait A { fn f(&self); }", ["A requires f()"]),
    "supertrait": ("pub trait A {}", "pub trait A: Send {}", ["A has changed definition to `trait: Send`"]),
    "object": ("pub trait A {}", "pub trait A { fn f() {} }", ["A has lost use as `dyn`"]),
    "constant": ("pub const A: u8 = 0;", "pub const A: u16 = 0;", ["A has changed definition to `const u16`"]),
    "alias": ("pub type A = u8;", "pub type A = u16;", ["A has changed definition to `type = u16`"]),
    "derived": ("#[derive(Clone)] pub struct A;", "pub struct A;", ["A has lost impl Clone"]),
    "auto_trait": ("pub struct A(u8);", "pub struct A(std::marker::PhantomPinned);", ["A has lost impl Unpin"]),
    "open_types_grow": (
        "#[non_exhaustive] pub struct A; pub struct B(u8); #[non_exhaustive] pub enum C {}",
        "#[non_exhaustive] pub struct A { pub x: u8 } pub struct B { x: u8, pub y: u8 } #[non_exhaustive] pub enum C { X }",
        [],
    ),
    "same_meaning": (
        "pub struct A; impl A { pub fn f<T: Send>(a: &T, b: Option<u8>) -> A { A } }",
        "pub struct A; type O<V> = Option<V>; impl A { pub const fn f<'a, U>(c: &'a U, d: O<u8>) -> Self where U: Send { A } }",
        [],
    ),
    "renamed": ("pub struct A; pub fn f(_: A) {}", "pub struct B; pub type A = B; pub fn f(_: B) {}", []),
    "merged": ("pub struct A; pub struct B; pub fn f(_: B) {}", "pub struct A; pub use A as B; pub fn f(_: B) {}", []),
    "moved": ("pub struct A; pub fn f(_: A) {}", "mod b { pub struct A; } pub use b::*; pub fn f(_: A) {}", []),
    "moved_away": (
        "#[derive(Clone)] pub struct A { pub x: u8 } pub fn f(_: A) {}",
        "pub use tribunal_other::A; pub fn f(_: A) {}",
        [],
    ),
    "moved_and_grown": ("pub enum B { X }", "pub use tribunal_other::B;", ["B has gained variant Y"]),
    # These differ only from a release that offers its hidden items.
    "hidden_module": (
        "#[doc(hidden)] pub mod b { pub enum A { X } }",
        "#[doc(hidden)] pub mod b { pub enum A { X, Y } }",
        ["b::A has gained variant Y"],
    ),
    "hidden_impl": (
        "pub struct A; #[doc(hidden)] impl Default for A { fn default() -> A { A } }",
        "pub struct A;",
        ["A has lost impl Default"],
    ),
    "hidden_member": (
        "pub struct A { #[doc(hidden)] pub x: u8 } #[doc(hidden)] impl A { pub fn f() {} }",
        "pub struct A { #[doc(hidden)] pub x: u16 } #[doc(hidden)] impl A { pub fn f(_: u8) {} }",
        ["A has changed f() to `fn(u8)`", "A has changed field x to `u16`"],
    ),
}
OTHER_CRATE = "#![doc(hidden)] #[derive(Clone)] pub struct A { pub x: u8 } pub enum B { X, Y }"
OLD_RELEASE, NEW_RELEASE = paths.OFFER_HIDDEN_ITEMS[-1], "later"


def documented(folder: Path, source: str) -> Workspace:
    """Runs rustdoc as .ci/semver.sh does, on a crate with this source and on the other crate, which it may use."""
    folder.mkdir()
    rustdoc, flags = str(paths.HERE.parents[1] / ".ci/rustdoc-json.sh"), ["-", "--edition=2024", "--crate-type=lib"]
    other, use_other = "--crate-name=tribunal_other", f"--extern=tribunal_other={folder}/libtribunal_other.rmeta"
    for command, text in [
        (["rustc", other, "--emit=metadata"], OTHER_CRATE),
        ([rustdoc, other], OTHER_CRATE),
        ([rustdoc, "--crate-name=tribunal", use_other], source),
    ]:
        subprocess.run([*command, *flags, f"--out-dir={folder}"], input=text, text=True, check=True)
    return Workspace(folder)


class Comparison(unittest.TestCase):
    folder: Path
    old: Workspace
    new: Workspace

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        old, new = ("".join(f"pub mod {name} {{ {case[at]} }}\n" for name, case in CASES.items()) for at in (0, 1))
        cls.old = documented(cls.folder / "old", old + "pub fn removed() {}")
        cls.new = documented(cls.folder / "new", new)
        for release in (OLD_RELEASE, NEW_RELEASE):
            cls.frozen(release).parent.mkdir()
            paths.freeze(cls.old, cls.frozen(release))

    @classmethod
    def frozen(cls, release: str) -> Path:
        """Each has a parent of its own, so that neither leaves its paths to the other."""
        return cls.folder / release / release

    @classmethod
    @cache
    def mistakes(cls, release: str, known: str = "") -> list[str]:
        found = paths.changed_shapes(cls.new, [cls.frozen(release)], known, "add\n`y: 0`")
        return [one.splitlines()[0] for one in found]

    def differences(self, release: str, case: str, known: str = "") -> list[str]:
        prefix = f"tribunal::{case}::"
        return sorted(one.removeprefix(prefix) for one in self.mistakes(release, known) if one.startswith(prefix))

    def test_a_release_equals_itself(self) -> None:
        folders = [self.frozen(OLD_RELEASE), self.frozen(NEW_RELEASE)]
        self.assertEqual(paths.missing_paths(self.old, folders) + paths.changed_shapes(self.old, folders, "", ""), [])

    def test_each_case_has_its_differences(self) -> None:
        for case, (_, _, expected) in CASES.items():
            with self.subTest(case):
                self.assertEqual(self.differences(OLD_RELEASE, case), expected)

    def test_a_later_release_offers_no_hidden_item(self) -> None:
        for case, (_, _, expected) in CASES.items():
            with self.subTest(case):
                is_offered = case not in ("hidden_impl", "hidden_member", "hidden_module")
                self.assertEqual(self.differences(NEW_RELEASE, case), expected if is_offered else [])
        old, new = (paths.listed(self.frozen(release) / "paths.txt") for release in (OLD_RELEASE, NEW_RELEASE))
        hidden = {("tribunal::hidden_module", "b"), ("tribunal::hidden_member::A", "x"), ("tribunal_other", "A")}
        self.assertEqual((hidden - old, hidden & new), (set(), set()))

    def test_a_missing_path_is_named(self) -> None:
        (missing,) = paths.missing_paths(self.new, [self.frozen(NEW_RELEASE)])
        self.assertEqual(missing.splitlines()[1:-1], ["tribunal removed()"])

    def test_a_known_difference_excuses_only_itself(self) -> None:
        known = "[[known]]\nstep = 'add `y: 0`'\ndifferences = ['tribunal::hidden_member::A has changed field x to `u16`']"
        self.assertEqual(self.differences(OLD_RELEASE, "hidden_member", known), ["A has changed f() to `fn(u8)`"])

    def test_a_growing_enum_may_gain_only_variants(self) -> None:
        known = "[[known]]\nstep = 'add'\ngrowing_enums = ['tribunal::variant::A', 'tribunal::variant_field::A']"
        found = [self.differences(OLD_RELEASE, case, known) for case in ("variant", "variant_field")]
        self.assertEqual(found, [[], CASES["variant_field"][2]])

    def test_a_known_difference_must_exist_and_have_its_step(self) -> None:
        step, difference = self.mistakes(OLD_RELEASE, "[[known]]\nstep = 'add `z`'\ndifferences = ['nothing']")[:2]
        self.assertRegex(step, "quotes a step that .* lacks: add `z`")
        self.assertRegex(difference, "does not exist, so remove it: nothing")


if __name__ == "__main__":
    unittest.main()
