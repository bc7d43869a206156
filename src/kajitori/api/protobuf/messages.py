"""Declares messages to the `protobuf` package at run time.

Each message is flat: a field that holds another message is declared as bytes, and parsed in its own turn. So a type is
declared only when a request has it, and our limits apply before the package allocates memory for a million items. The
package's own limit of 100 levels would also reject deep schemas that are valid in JSON.
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

from google.protobuf.descriptor_pb2 import EDITION_2023, FeatureSet, FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet


class Declared(NamedTuple):
    """One field of a message."""

    name: str
    number: int
    type: str = "bytes"
    """A scalar type of protobuf."""
    is_repeated: bool = False
    omits_zero: bool = False
    """Whether a zero counts as absent."""


def declare(fields: Iterable[Declared]) -> Any:
    """Returns the class of a new message. A Go string need not be UTF-8: the package then returns it as bytes."""
    file = FileDescriptorProto(name="message.proto", syntax="editions", edition=EDITION_2023)
    file.options.features.utf8_validation = FeatureSet.NONE
    message = file.message_type.add(name="Message")
    for each in fields:
        field = message.field.add(name=each.name, number=each.number)
        field.type = FieldDescriptorProto.Type.Value(f"TYPE_{each.type.upper()}")
        field.label = field.LABEL_REPEATED if each.is_repeated else field.LABEL_OPTIONAL
        if each.omits_zero:
            field.options.features.field_presence = FeatureSet.IMPLICIT
    return GetMessageClass(
        DescriptorPool().AddSerializedFile(file.SerializeToString()).message_types_by_name["Message"]
    )


def parse(message_class: Any, data: bytes) -> Any:
    """Parses a message. Fields with unknown numbers are ignored, as in Go. Raises DecodeError."""
    message = message_class.FromString(data)
    # The package takes a field of the wrong type for an unknown one, which would lose it silently.
    if unknown := UnknownFieldSet(message):
        for field in unknown:
            if field.field_number in message.DESCRIPTOR.fields_by_number:
                raise DecodeError(f"wrong wire type {field.wire_type} for field {field.field_number}")
    return message
