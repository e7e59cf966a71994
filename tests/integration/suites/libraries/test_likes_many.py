#!/usr/bin/env python3
# labels: integration night
"""The same with 100,000 likes."""
import unittest

from traffic import likes


class ManyLikes(likes.Likes):
    count, measured = 100000, 4000


if __name__ == "__main__":
    unittest.main()
