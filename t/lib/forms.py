"""t/lib/forms.py: the short and the full form of a slow script.

The short form has one case of each kind, or fewer rounds, and the same assertions. `script/test long` sets
TEST_FORM=full, and finds the scripts that have a full form by their line `from forms import`.
t/lib/rounds.h does the same for test programs."""

import os

import modes

FULL = os.environ.get("TEST_FORM") == "full"


def sized(short, full):
    return full if FULL else short


def full_story(story):
    """Marks a story that testlib.tell and testlib.is_selected leave out of the short form. --only still selects it,
    and so does $RINGCACHED_MODE."""
    story.is_left_out = not (FULL or modes.MODE)
    return story


def full_test(test):
    """Hides a test method or a test class from unittest in the short form, even if the command line names it."""
    return test if FULL else None
