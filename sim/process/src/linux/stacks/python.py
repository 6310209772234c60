"""Runs inside a user's interpreter, and prints its threads and its asyncio tasks in the form of a JVM's thread dump."""


def _tribunal_stacks() -> None:
    import sys

    def callers(frame: object) -> "list[tuple[str, str, int]]":
        found = []
        while isinstance(frame, type(sys._getframe())):
            if frame.f_code not in own:
                found.append((frame.f_code.co_name, frame.f_code.co_filename, frame.f_lineno or 0))
            frame = frame.f_back
        return found

    own = [sys._getframe(0).f_code, sys._getframe(1).f_code]
    # An import would let other threads move on.
    stacks: dict[str, list[tuple[str, str, int]]] = {}
    names = {one.ident: one.name for one in getattr(sys.modules.get("threading"), "_active", {}).values()}
    # The thread that runs this is first.
    for number, frame in sorted(sys._current_frames().items(), key=lambda one: one[0] != sys.modules["_thread"].get_ident()):
        stacks[f"thread {names.get(number, len(stacks))}"] = callers(frame)

    import gc
    import linecache
    import os

    task_type = getattr(sys.modules.get("asyncio"), "Task", None)
    for task in [one for one in gc.get_objects() if task_type and issubclass(type(one), task_type)]:
        awaited, name = task.get_coro(), f"task {task.get_name()}"
        while waiting := getattr(awaited, "cr_frame", None) or getattr(awaited, "gi_frame", None):
            stacks[name] = callers(waiting)[:1] + stacks.get(name, [])
            awaited = getattr(awaited, "cr_await", None) or getattr(awaited, "gi_yieldfrom", None)
    text = ""
    for name, frames in stacks.items():
        text += f'\n"{name}"\n'
        for function, file, line in frames:
            text += f"\tat {function} ({file}:{line}) {linecache.getline(file, line).strip()}\n"
    os.write(2, f"{text}end of the stacks\n".encode(errors="replace"))


_tribunal_stacks()
