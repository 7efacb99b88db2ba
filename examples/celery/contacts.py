"""Reads an uploaded CSV file."""

import codecs
import csv
import io


def read_contacts(data: bytes) -> list[tuple[str, str]]:
    """Returns the name and address of each row. Raises ValueError with a message for the user."""
    try:
        text = data.decode("utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")
        delimiter = max(",;\t", key=text.lstrip().partition("\n")[0].count)
        reader = csv.reader(io.StringIO(text, newline=""), delimiter=delimiter, skipinitialspace=True, strict=True)
        rows = [(reader.line_num, [cell.strip() for cell in row]) for row in reader if "".join(row).strip()]
    except (UnicodeError, csv.Error) as error:
        raise ValueError(f"Save the file as CSV in UTF-8: {error}") from None
    header = [cell.lower() for cell in rows[0][1]] if rows else []
    if header.count("name") != 1 or header.count("email") != 1 or len(rows) < 2:
        raise ValueError("The first row must have the columns name and email, and a contact must follow.")
    contacts = []
    for line, row in rows[1:]:
        cells = dict(zip(header, row, strict=False))
        if "@" not in cells.get("email", ""):
            raise ValueError(f"Line {line} has no email address.")
        contacts.append((cells.get("name", ""), cells["email"]))
    return contacts
