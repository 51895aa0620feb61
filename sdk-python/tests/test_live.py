"""What the SDK refuses before a live call reaches the node."""

import unittest

from numax import Invalid, live


class Topics(unittest.TestCase):
    def test_a_topic_with_a_wildcard_is_not_listened_to_as_a_pattern(self):
        for topic in ["inbox.*", "inbox.>", "*.ada"]:
            with self.assertRaisesRegex(Invalid, "listen_pattern"):
                live.listen(topic)
