"""Beats every five seconds, and hears the beats of other nodes."""

from numax import Counter, every, watch

beats = Counter("my-app:beats")


def beat():
    beats.increment()
    print("beat", beats.get())


def heard(_):
    print("another node's beat:", beats.get(), "in all")


every(5, beat)
watch(beats, heard)
