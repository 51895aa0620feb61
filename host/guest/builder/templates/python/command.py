"""Counts how often it has run, on all nodes together."""

from numax import Counter

runs = Counter("my-app:runs")


def run():
    runs.increment()
    print("run", runs.get(), "on all nodes")
