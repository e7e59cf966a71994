"""The client libraries, browsers, and the programs that tests run with them."""
