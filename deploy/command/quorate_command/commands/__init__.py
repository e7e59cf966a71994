"""One module for each group of commands, with register(subparsers). Nothing imports them."""
