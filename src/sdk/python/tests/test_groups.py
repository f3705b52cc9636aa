"""One exception of a group does not vouch for the others."""

import hapax

from .support import KeyedTest, raising


def has_refusal(error):
    return isinstance(error, ExceptionGroup) and error.subgroup(ConnectionRefusedError) is not None


class Groups(KeyedTest):
    def state_after(self, errors, **options):
        self.new_key()
        with self.assertRaises((ExceptionGroup, hapax.Rejected)):
            self.execute(1, raising(ExceptionGroup("steps", errors)), **options)
        return self.state()

    def test_a_step_that_may_have_happened_leaves_doubt(self):
        inner = ExceptionGroup("inner", [TimeoutError(), ConnectionRefusedError()])
        for errors in ([ConnectionRefusedError(), TimeoutError()], [inner]):
            for options in ({"retryable": has_refusal}, {"rejected": has_refusal}, {"retryable": ExceptionGroup}):
                self.assertEqual(self.state_after(errors, **options), "in_doubt", options)

    def test_a_group_that_is_selected_with_all_its_parts_releases(self):
        errors = [ConnectionRefusedError(), ExceptionGroup("inner", [ConnectionRefusedError()])]
        self.assertEqual(self.state_after(errors, retryable=has_refusal), "open")
        self.assertEqual(self.state_after(errors, retryable=(ExceptionGroup, ConnectionRefusedError)), "open")

    def test_its_parts_alone_do_not_release_since_another_step_may_have_succeeded(self):
        self.assertEqual(self.state_after([hapax.NothingHappened(), OSError()], retryable=OSError), "in_doubt")
