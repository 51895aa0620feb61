import unittest

import app
from numax.test import Node

GIG = '{"name": "gig", "seats": 2}'


class Events(unittest.TestCase):
    def test_an_event_has_its_own_name_and_sells_no_more_seats_than_it_has(self):
        node = Node(app)
        self.assertEqual([node.http("POST", "/events", GIG).status for _ in range(2)], [201, 409])
        statuses = node.concurrently(3, lambda guest: node.http("PUT", f"/events/gig/bookings/{guest}").status)
        self.assertEqual(sorted(statuses), [200, 200, 409])
        self.assertEqual(node.http("GET", "/events").json(), [{"name": "gig", "seats": 2, "booked": 2}])

    def test_a_node_that_is_cut_off_takes_comments(self):
        a, b = Node(app), Node(app)
        a.sync(b)
        a.http("POST", "/events", GIG)
        a.cut(b)
        comment = b.http("POST", "/events/gig/comments", "See you there").json()
        a.sync(b)
        self.assertEqual(a.http("GET", "/events/gig/comments").json(), [comment])
