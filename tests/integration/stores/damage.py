"""Damages the files of a node's store."""

# The longest deadline that an operation can have, and what healing takes besides.
HEALING_SECONDS = 65 + 30


def flip_a_byte(path, place):
    """Within a block of data: index and filter come last."""
    with open(path, "r+b") as table:
        table.seek(int(path.stat().st_size * place))
        byte = table.read(1)
        table.seek(-1, 1)
        table.write(bytes([byte[0] ^ 0x10]))


def damage_largest_table(node, containing=b"", tenths=7):
    """Restarts the node, which turns its log into tables, and leaves it stopped."""
    node.terminate()
    node.start()
    node.terminate()
    table = max((path for path in (node.data / "store").glob("*.sst")
                 if containing in path.read_bytes()), key=lambda path: path.stat().st_size)
    with open(table, "r+b") as file:
        file.seek(table.stat().st_size * tenths // 10)
        file.write(bytes(16))
