"""Lists all objects of a kind in pages."""

from functools import partial
from http import HTTPStatus

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.client.interface import Client

PAGE = 500


async def list_all(
    client: Client,
    resource: Resource,
    namespace: str | None = None,
    *,
    label_selector: str = "",
    field_selector: str = "",
) -> list[Object]:
    """List all objects, a page at a time. Raises StatusError and Disconnected.

    If the continue token expires, this begins again without a limit, as client-go's pager does.
    """
    read_page = partial(client.list, resource, namespace, label_selector=label_selector, field_selector=field_selector)

    async def read_pages(limit: int) -> list[Object]:
        page = await read_page(limit=limit)
        objects = list(page.items)
        while page.continue_token:
            page = await read_page(limit=limit, continue_token=page.continue_token)
            objects += page.items
        return objects

    try:
        return await read_pages(PAGE)
    except StatusError as error:
        if error.status_code != HTTPStatus.GONE:
            raise
    return await read_pages(0)
