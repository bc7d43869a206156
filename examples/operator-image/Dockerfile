FROM python-base:1
COPY greeter.py /app/greeter.py
USER 1000:1000
STOPSIGNAL SIGINT
ENTRYPOINT ["python3", "/app/greeter.py"]
