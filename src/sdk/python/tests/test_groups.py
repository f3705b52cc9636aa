"""One exception of a group does not vouch for the others."""

import builtins
import unittest

import hapax

from .support import KeyedTest, raising

Group = getattr(builtins, "ExceptionGroup", None)


def has_refusal(error):
    return isinstance(error, Group) and error.subgroup(ConnectionRefusedError) is not None


@unittest.skipUnless(Group, "exception groups need Python 3.11")
class Groups(KeyedTest):
    def state_after(self, errors, **options):
        self.new_key()
        with self.assertRaises((Group, hapax.Rejected)):
            self.execute(1, raising(Group("steps", errors)), **options)
        return self.state()

    def test_a_step_that_may_have_happened_leaves_doubt(self):
        for errors in ([ConnectionRefusedError(), TimeoutError()], [Group("inner", [TimeoutError(), ConnectionRefusedError()])]):
            for options in ({"retryable": has_refusal}, {"rejected": has_refusal}, {"retryable": Group}):
                self.assertEqual(self.state_after(errors, **options), "in_doubt", options)

    def test_a_group_that_is_selected_with_all_its_parts_releases(self):
        errors = [ConnectionRefusedError(), Group("inner", [ConnectionRefusedError()])]
        self.assertEqual(self.state_after(errors, retryable=has_refusal), "open")
        self.assertEqual(self.state_after(errors, retryable=(Group, ConnectionRefusedError)), "open")

    def test_its_parts_alone_do_not_release_since_another_step_may_have_succeeded(self):
        self.assertEqual(self.state_after([hapax.NothingHappened(), OSError()], retryable=OSError), "in_doubt")
