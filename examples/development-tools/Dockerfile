FROM python:3.15-slim
COPY --chown=1000:1000 site /site
USER 1000:1000
STOPSIGNAL SIGINT
CMD ["python3", "-m", "http.server", "--directory", "/site", "8080"]
