#!/usr/bin/env python3
# labels: integration plain
"""Likes of one post, with the client's defaults, while proxies are killed: the sum is exact, and
the last like costs the nodes what an early one did."""
import unittest

from traffic import likes


class Likes(likes.Likes):
    count, measured = 3200, 640


if __name__ == "__main__":
    unittest.main()
