"""Stores chats as turns, in the format of docs/reference/chat-format.md."""
